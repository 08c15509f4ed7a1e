/**
 * Ends the work of a task on the sink that it wrote itself, once a pass-through stage has taken that over
 * (`job/edited-graph.ts`). All of this precedes the task's first new commit, so the results stay in order.
 */
import { openSink, type Sink } from '../../connectors/index.ts';
import { formerWriter, walFileName } from '../../job/index.ts';
import { encodeRecord, type WalRecord } from '../../kernels/index.ts';
import type { TaskContext } from '../tasks/task-context.ts';
import { storedRecordState } from './recovered-task.ts';
import { decodeSinkMeta } from './sink-commit.ts';

/** Fences the attempts that wrote the sink. Null if the task has had none. @throws FENCED */
export async function openFormerSink(context: TaskContext): Promise<Sink | null> {
  const { plan, attempt, services } = context;
  const former = formerWriter(plan.spec, attempt.stage);
  if (former === undefined) return null;
  const sink = await openSink({ plan, attempt, fs: services.fs, stage: former.successor });
  if (!former.hadLog && sink.held.seq > 0) await beginLog(context, sink);
  return sink;
}

/** Appends the results of a logged record that the sink lacks. */
export async function completeFormerSink(sink: Sink, { outputs }: WalRecord): Promise<void> {
  for (const { firstSeq: seq, block } of outputs) {
    if (seq > sink.held.seq) await sink.append({ seq, lines: [block] });
  }
}

/** A stateless task has kept its progress in the sink (`sink-commit.ts`). That becomes the first record of its log. */
async function beginLog({ attempt, services }: TaskContext, { held }: Sink): Promise<void> {
  const name = walFileName(attempt);
  const writer = await services.fs.openWriter(name, 'task', attempt.epoch, { create: true });
  if (writer.position.seq > 0) return;
  const {
    committedSeqs,
    ended,
    counts,
    deaths,
    retry = 0,
    nextBundles,
  } = decodeSinkMeta(held.progress);
  const state = storedRecordState({
    acked: [],
    deadAcked: counts.dead - deaths.length,
    counts,
    ended: [],
    ...(nextBundles && { nextBundles }),
    full: { committedSeqs, ended, placed: [], retry },
  });
  const record = {
    kind: 'checkpoint',
    inputs: [],
    outputs: [],
    dead: deaths,
    keep: [],
    state,
  } as const;
  await writer.append({ seq: 1, parts: encodeRecord(record) });
}
