/** Writes the logs of tasks that are not running, so that their next attempts start from a savepoint or in a new folder. */
import type { SourcePosition } from '../connectors/index.ts';
import type { FileSystem } from '../hydfs/index.ts';
import {
  type Attempt,
  consumerTasks,
  type JobPlan,
  type TaskRef,
  walFileName,
} from '../job/index.ts';
import { encodeRecord, type WalRecord } from '../kernels/index.ts';
import { decodeLogMeta } from './commits/log-meta.ts';
import { storedRecordState } from './commits/recovered-task.ts';
import { noCounts } from './counts.ts';
import { encodeSourceState, readSourceLog, type SourceLogState } from './sources/source-state.ts';

const WRITER = 'restore';
const NOTHING = { inputs: [], outputs: [], dead: [], keep: [] } as const;

/** Makes the first attempt of a source task open its source at `position`. */
export async function seedSource(
  fs: FileSystem,
  plan: JobPlan,
  start: { readonly index: number; readonly position: SourcePosition; readonly records: number },
): Promise<void> {
  const { index, position, records: line } = start;
  const progress = { position, line, placed: consumerTasks(plan, 0).map(() => 0) };
  const parts = sourceRecord({ progress, stopAt: null, reach: 0, slots: [], isOver: false });
  const name = walFileName({ job: plan.id, stage: 0, index });
  await (await fs.openWriter(name, WRITER, 1, { create: true })).append({ seq: 1, parts });
}

/** Returns a function that adds a part of the state with which the first attempt of `task` starts. */
export async function seedState(
  fs: FileSystem,
  task: TaskRef,
): Promise<(changes: Uint8Array) => Promise<void>> {
  const writer = await fs.openWriter(walFileName(task), WRITER, 1, { create: true });
  const state = storedRecordState({
    acked: [],
    deadAcked: 0,
    counts: noCounts,
    ended: [],
    full: null,
  });
  let seq = 0;
  return (changes) => {
    const record: WalRecord = { kind: 'batch', ...NOTHING, changes: [changes], state };
    seq += 1;
    return writer.append({ seq, parts: encodeRecord(record) });
  };
}

/** Logs another description of the position that a source task has reached. */
export async function rewritePosition(
  fs: FileSystem,
  attempt: Attempt,
  rewrite: (position: SourcePosition) => Promise<SourcePosition>,
): Promise<void> {
  const writer = await fs.openWriter(walFileName(attempt), 'task', attempt.epoch, { create: true });
  const { seq, meta } = writer.position;
  const { state } = await readSourceLog(fs, writer.name, decodeLogMeta(meta));
  if (state === null) return;
  const progress = { ...state.progress, position: await rewrite(state.progress.position) };
  await writer.append({ seq: seq + 1, parts: sourceRecord({ ...state, progress }), meta });
}

function sourceRecord(state: SourceLogState): Uint8Array[] {
  return encodeRecord({ kind: 'source', ...NOTHING, state: encodeSourceState(state) });
}
