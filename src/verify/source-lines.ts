/** Reads a source again and counts, record by record, which tasks of its consumer stages each belongs to. */
import {
  hasCrc,
  isExternal,
  isFollowedLog,
  reopenSource,
  type TextPosition,
} from '../connectors/index.ts';
import { isFault, reasonOf, silentLog, systemClock } from '../core/index.ts';
import type { FileSystem } from '../hydfs/index.ts';
import { bundledStageOf, consumerTasks, type JobPlan } from '../job/index.ts';
import { KernelPool } from '../kernels/index.ts';
import { SourceRoutes, type SourceState } from '../worker/index.ts';

export interface SourceAgain {
  readonly lines: number;
  /** Records for each task, in the order of `consumerTasks`. */
  readonly placed: readonly number[];
}

export interface SourceLinesOptions {
  readonly plan: JobPlan;
  readonly fs: FileSystem;
  readonly state: SourceState;
  readonly sourceIndex: number;
}

/**
 * The records of a source, dealt by the slot tables that its log has. Where its stages had others before, the log
 * says how many records each task had got by then. A text says why the source cannot be read again as it was.
 */
export async function sourceLines(options: SourceLinesOptions): Promise<SourceAgain | string> {
  const { plan, sourceIndex } = options;
  if (isExternal(plan.spec.sources[sourceIndex])) return 'it is an external system';
  if (plan.spec.sources[sourceIndex].reload) return 'it is a lookup table that may have changed';
  const isSet = plan.spec.sources[sourceIndex].pattern === true;
  if (isSet && isFollowedLog(plan, sourceIndex)) return 'its files were followed concurrently';
  const { identity, position, stopAt, slots = [] } = options.state;
  const { splits, follow } = plan.spec.sources[sourceIndex];
  // files that were merged by time can only be counted whole
  const isMerged = isSet && splits !== undefined;
  if (isMerged && (follow || stopAt !== null || slots.length > 0))
    return 'its files were merged by time';
  const beginning = { identity, offset: 0, crc: 0 };
  const logged = { ...position, identity };
  const withMarkers = (placed: readonly number[]): number[] =>
    placed.map((count, i) => count + (position.markers?.[i] ?? 0));
  const kernels = new KernelPool({ threads: 0, log: silentLog });
  try {
    const counter = new RecordCounter(options, kernels);
    // Only the log says which reader got a bundle.
    const isBundled = bundledStageOf(plan, sourceIndex) !== null;
    if (isMerged) {
      await counter.count(beginning, null);
      return {
        lines: counter.lines,
        placed: isBundled ? position.placed : withMarkers(counter.placed),
      };
    }
    const read = await counter.count(beginning, logged);
    if (counter.lines !== position.line) return 'its records have changed';
    if (hasCrc(position) && read.crc !== position.crc) return 'the part that was read has changed';
    counter.placed = slots.length > 0 || isBundled ? position.placed : withMarkers(counter.placed);
    await counter.count(logged, stopAt === null ? null : { ...stopAt, identity });
    return { lines: counter.lines, placed: counter.placed };
  } catch (error) {
    const why = isFault(error, 'SOURCE_CHANGED') ? error.parameters.how : reasonOf(error);
    return `it cannot be read again (${why})`;
  } finally {
    await kernels.close();
  }
}

class RecordCounter {
  placed: readonly number[];
  lines = 0;
  readonly #options: SourceLinesOptions;
  readonly #kernels: KernelPool;
  readonly #routes: SourceRoutes;

  constructor(options: SourceLinesOptions, kernels: KernelPool) {
    this.#options = options;
    this.#kernels = kernels;
    const { plan, state, sourceIndex } = options;
    this.#routes = new SourceRoutes(plan, sourceIndex, state.slots ?? []);
    this.placed = consumerTasks(plan, 0).map(() => 0);
  }

  /** Counts the records between two places; null: to where the source ends now. Gives the last place. */
  async count(from: TextPosition, until: TextPosition | null): Promise<TextPosition> {
    const { plan, fs, sourceIndex: index } = this.#options;
    const { routes } = this.#routes;
    const arrived = (): void => undefined; // what comes later is not counted
    const source = await reopenSource({
      plan,
      index,
      fs,
      routes,
      from,
      until,
      arrived,
      kernels: this.#kernels,
      clock: systemClock,
      log: silentLog,
    });
    try {
      for (;;) {
        const alike = Math.min(this.#routes.seek(this.lines), Number.MAX_SAFE_INTEGER);
        const step = await source.take(this.lines, alike);
        if (step.kind === 'waiting' || step.kind === 'end') return source.position as TextPosition;
        if (step.kind !== 'records') continue;
        const placed = [...this.placed];
        for (const { consumer, count } of step.blocks) placed[consumer] += count;
        this.placed = placed;
        this.lines += step.count;
      }
    } finally {
      await source.close();
    }
  }
}
