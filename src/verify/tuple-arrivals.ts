/** Where a record of a source went first: found by its id in what the source task has logged, or by reading it again. */
import { InputNames, isFollowedLog, reopenSource } from '../connectors/index.ts';
import { isFault, silentLog, systemClock } from '../core/index.ts';
import type { FileSystem } from '../hydfs/index.ts';
import {
  bundledStageOf,
  consumerTasks,
  type JobPlan,
  type TaskRef,
  walFileName,
} from '../job/index.ts';
import { decodeRecord, KernelPool, type WalOutput } from '../kernels/index.ts';
import { type Block, decodeIds, idHiOf, idHiOfFile, isMarker } from '../tuples/index.ts';
import { SourceRoutes, type SourceState } from '../worker/index.ts';

/** The record of a source, as the first two words of the ids of all tuples that were made of it. */
export interface WantedTuple {
  /** `in.txt:17`, without the steps that say which of several tuples is meant */
  readonly id: string;
  /** of the source among those of the job */
  readonly source: number;
  readonly line: number;
  readonly hi: number;
  readonly lo: number;
}

/** A tuple on its way to a task: its number among those of one producer. */
export interface Arrival {
  readonly to: TaskRef;
  readonly from: TaskRef;
  readonly seq: number;
}

/** The tuple with this id; null when no source of the job has its file. */
export async function wantedTuple(
  plan: JobPlan,
  fs: FileSystem,
  tuple: string,
): Promise<WantedTuple | null> {
  const [, file, number] = /^(.+):(\d+)(?:-\d+)*$/s.exec(tuple) ?? [];
  if (file === undefined) return null;
  const line = Number(number);
  const { sources } = plan.spec;
  const about = { id: `${file}:${number}`, line };
  // in a cluster a job has `hydfs:` in front of names, and people leave it out
  const meant = [file, `hydfs:${file}`];
  const source = sources.findIndex((each) => meant.includes(each.file) && each.pattern !== true);
  if (source >= 0) {
    const id = `${sources[source].file}:${number}`;
    return { id, line, source, hi: idHiOf(source, line), lo: line >>> 0 };
  }
  const names = new InputNames(plan, fs);
  for (const [index, { pattern }] of sources.entries()) {
    const found = pattern === true ? await names.numberOf(index, file) : -1;
    if (found >= 0)
      return { ...about, source: index, hi: idHiOfFile(index, found), lo: line >>> 0 };
  }
  return null;
}

/** Where the tuples of `outputs` go that were made of the wanted one. */
export function arrivalsIn(
  outputs: readonly WalOutput[],
  consumers: readonly TaskRef[],
  { wanted, from }: { readonly wanted: WantedTuple; readonly from: TaskRef },
): Arrival[] {
  return outputs.flatMap(({ consumer, firstSeq, block }) =>
    (isMarker(block) ? [] : placesIn(decodeIds(block), wanted)).map((i) => {
      return { to: consumers[consumer], from, seq: firstSeq + i };
    }),
  );
}

function placesIn({ count, idHi, idLo }: Block, { hi, lo }: WantedTuple): number[] {
  const places: number[] = [];
  for (let i = 0; i < count; i++) if (idLo[i] === lo && idHi[i] === hi) places.push(i);
  return places;
}

/** Empty if the source has no such record. Null when it is not known: the source is not what it was, or its keys have moved since. */
export async function sourceArrivals(
  plan: JobPlan,
  fs: FileSystem,
  wanted: WantedTuple,
): Promise<readonly Arrival[] | null> {
  const task = { job: plan.id, stage: 0, index: wanted.source };
  const consumers = consumerTasks(plan, 0);
  const logged: Arrival[] = [];
  let state: SourceState | null = null;
  for await (const entry of fs.entries(walFileName(task))) {
    if (entry.kind === 'open') continue;
    const record = decodeRecord(entry.data);
    state = record.state as SourceState;
    const place = { wanted, from: task };
    logged.push(...arrivalsIn(record.outputs, consumers, place));
  }
  if (logged.length > 0) return logged;
  const { splits, isReread } = plan.spec.sources[wanted.source];
  const isLogged = splits !== undefined || isReread || isFollowedLog(plan, wanted.source); // then it was trimmed, or was not read yet
  const isBundled = bundledStageOf(plan, wanted.source) !== null; // a second read would choose other readers
  if (state === null) return null;
  if (isLogged) return wanted.line >= state.position.line ? [] : null;
  const found = await readAgain({ plan, fs, wanted, state });
  const hasOtherRoutes = isBundled || (state.slots ?? []).length > 0;
  return hasOtherRoutes && found?.length !== 0 ? null : found;
}

interface Again {
  readonly plan: JobPlan;
  readonly fs: FileSystem;
  readonly wanted: WantedTuple;
  readonly state: SourceState;
}

/** Reads the source from its beginning to the wanted record. */
async function readAgain({ plan, fs, wanted, state }: Again): Promise<readonly Arrival[] | null> {
  const kernels = new KernelPool({ threads: 0, log: silentLog });
  const consumers = consumerTasks(plan, 0);
  const routes = new SourceRoutes(plan, wanted.source, []);
  const from = { job: plan.id, stage: 0, index: wanted.source };
  const placed = consumers.map(() => 0);
  try {
    const source = await reopenSource({
      plan,
      index: wanted.source,
      fs,
      kernels,
      clock: systemClock,
      log: silentLog,
      routes: routes.routes,
      arrived: () => undefined,
      until: null,
      from: { identity: state.identity, offset: 0, crc: 0 },
    });
    try {
      for (let lines = 0; ;) {
        const step = await source.take(lines, routes.seek(lines));
        if (step.kind !== 'records') return [];
        const outputs = step.blocks.map(({ consumer, count, bytes }) => {
          placed[consumer] += count;
          return { consumer, firstSeq: placed[consumer] - count + 1, count, block: bytes };
        });
        const found = arrivalsIn(outputs, consumers, { wanted, from });
        if (found.length > 0) return found;
        lines += step.count;
      }
    } finally {
      await source.close();
    }
  } catch (error) {
    if (isFault(error)) return null;
    throw error;
  } finally {
    await kernels.close();
  }
}
