/**
 * A job whose source has several readers, with a model of the Python package for it:
 *
 *   read ─┬▶ tally ─▶ results
 *         └─────────▶ results
 *
 * `read` drops some events, and copies others straight to the results, where they must stay in order. `tally` numbers
 * the events of each key, so its results show their order. A part that sees the engine break the batch protocol writes
 * a `violation` to the results. An event is `key,line in its source,number among all events`.
 */
import { between, type Random } from '../../src/core/index.ts';
import {
  type JobPlan,
  type PartOutput,
  parseJobFile,
  planJob,
  type StagePart,
  type StageSpec,
} from '../../src/job/index.ts';
import type { PartOpening } from '../../src/operator/index.ts';
import { type Event, parseEvent, Sections } from './graph-parts.ts';
import { Broken } from './raft-checks.ts';
import type { PartProgram } from './worker-operators.ts';
import { KeyedValues } from './worker-states.ts';

const EVENTS_MAX = 120;
const KEYS = 7;
const ENDED = 1e9;

export interface ReaderOptions {
  readonly id: string;
  readonly destination: string;
  readonly follow: boolean;
  readonly tasksMax: number;
  /** The source has no rate limit, and more events. */
  readonly hasRanges: boolean;
  /** The events are divided among so many bounded files. */
  readonly files: number;
  /** `read` fails on some events until its script is mended. */
  readonly isMended: boolean;
}

export function readerJob(
  random: Random,
  { id, destination, follow, tasksMax, hasRanges, files, isMended }: ReaderOptions,
): { plan: JobPlan; sources: string[][] } {
  const length = between(random, EVENTS_MAX / 4, EVENTS_MAX) * (hasRanges ? 4 : 1);
  const keys = Array.from({ length }, () => `k${between(random, 0, KEYS)}`);
  // One file in four is empty.
  const cuts = Array.from({ length: files - 1 }, () => (length * between(random, 0, 5)) >> 2);
  const starts = [0, ...cuts.sort((a, b) => a - b)];
  const sources = starts.map((start, i) =>
    keys.slice(start, starts[i + 1]).map((key, line) => `${key},${line},${start + line}`),
  );
  const rate = hasRanges ? 0 : [0, 150, 300, 300][between(random, 0, 4)];
  const file = {
    name: 'sim',
    sources: sources.map((_, i) => ({ file: `hydfs:s${i}`, follow, rate })),
    stages: [{ name: 'results', run: 'pass', type: 'transform' }],
    sink: { file: `hydfs:${destination}`, format: 'value', columns: [] },
  };
  const spec = parseJobFile(JSON.stringify(file), 'job.json', '/');
  const [results] = spec.stages;
  const sink: PartOutput = { kind: 'sink', name: 'results', stages: ['results'] };
  const stage = (name: string, own: Pick<StagePart, 'mode' | 'bundled' | 'inputs' | 'outputs'>) => {
    const plan = { parallel: true, splitSources: [] };
    const part = { of: 'graph', name, plan, steps: [], ...own };
    return { ...results, name, run: name, protocol: 'batch', tasksMax, part } as const;
  };
  const read = stage('read', {
    mode: 'ordered',
    bundled: true,
    inputs: [{ source: 'events', numbers: [...sources.keys()], stages: [] }],
    outputs: [sink, { kind: 'part', name: 'tally', stages: ['tally'] }],
  });
  const tally = stage('tally', { mode: 'keyed', inputs: [], outputs: [sink] });
  const tasks = between(random, 1, 4);
  const stages: StageSpec[] = [
    {
      ...read,
      run: isMended ? 'fussy-read' : 'read',
      tasks: between(random, tasksMax > 0 ? 1 : 2, 4),
    },
    { ...tally, tasks, type: 'aggregate', logsState: true, movesState: true },
    { ...results, from: ['read', 'tally'] },
  ];
  return { plan: planJob(id, { ...spec, dataFormat: 4, stages }), sources };
}

const isDropped = (line: number): boolean => line % 11 < 3;
const isCopied = (line: number): boolean => line % 3 === 0;
export const hasNoResult = (line: number): boolean => isDropped(line) && !isCopied(line);

const mayFail = (line: number): boolean => line % 5 === 2;

/** An event gets its position as its time, and the end of the input is a watermark. */
export function readPart(opening: PartOpening, isFussy = false): PartProgram {
  return {
    batch(lines, tags) {
      const out = new Sections(opening, tags);
      const events = tags.marker ? [] : lines.map(parseEvent);
      const failed: number[] = [];
      for (const [i, event] of events.entries()) {
        const line = Number(event.id);
        if (!tags.retried && event.at !== (tags.line ?? Number.NaN) + i)
          out.result(`violation line ${tags.line}`);
        if (isFussy && mayFail(line)) {
          failed.push(i);
          continue;
        }
        if (isCopied(line)) out.result(`copy ${line}`);
        if (!isDropped(line)) out.event('tally', { ...event, at: (tags.position ?? 0) + i });
      }
      return { ...out.encode(), failed };
    },
    end(tags) {
      const out = new Sections(opening, tags);
      out.watermark(ENDED);
      return out.encode();
    },
  };
}

export function tallyPart(opening: PartOpening): PartProgram {
  const state = new KeyedValues<{ count: number; at: number }, { hasEnded: boolean }>({
    hasEnded: false,
  });
  return {
    state,
    batch(lines, tags) {
      const out = new Sections(opening, tags);
      if (tags.input !== 0 || tags.marker) out.result(`violation batch of input ${tags.input}`);
      for (const line of lines) {
        if (line === `@${ENDED}`) {
          state.shared = { hasEnded: true };
          continue;
        }
        const { key, at, id } = parseEvent(line);
        const { count, at: before } = state.get(key) ?? { count: 0, at: -1 };
        const isRetried = at < 0;
        if (state.shared.hasEnded && !isRetried) out.result(`violation ${id} follows the end`);
        if (at <= before && !isRetried) out.result(`violation position ${at} follows ${before}`);
        state.set(key, { count: count + 1, at: Math.max(at, before) });
        out.result(`tally ${key} ${id} ${count + 1}`);
      }
      return out.encode();
    },
    end: (tags) => new Sections(opening, tags).encode(),
  };
}

/**
 * The lines of the destination, if one task could have processed the events in the order that `found` shows.
 * @param retriedLines those of `lines` that have been dead letters
 * @throws Broken
 */
export function readerResults(
  lines: readonly string[],
  found: readonly string[],
  retriedLines: readonly string[],
): Set<string> {
  const retried = new Set(retriedLines.map((line) => Number(parseEvent(line).id)));
  const words = found.map((line) => line.split(' '));
  const copies = words.filter(([kind]) => kind === 'copy').map(([, line]) => Number(line));
  checkOrder('the copies', copies, retried);
  const tallies = words.filter(([kind]) => kind === 'tally');
  const counts = new Map(tallies.map(([, , line, count]) => [Number(line), Number(count)]));

  const numbers = (events: readonly Event[]): number[] => events.map(({ id }) => Number(id));
  const events = lines.map(parseEvent);
  const results = new Set(
    numbers(events)
      .filter(isCopied)
      .map((line) => `copy ${line}`),
  );
  for (const [key, ofKey] of Map.groupBy(events, ({ key }) => key)) {
    const kept = numbers(ofKey).filter((line) => !isDropped(line));
    const order = kept.sort((a, b) => (counts.get(a) ?? 0) - (counts.get(b) ?? 0));
    checkOrder(
      key,
      order.filter((line) => counts.has(line)),
      retried,
    );
    for (const [i, line] of order.entries()) results.add(`tally ${key} ${line} ${i + 1}`);
  }
  return results;
}

/** In one task, only an event that has not failed can overtake an earlier one, and only one that has. */
function checkOrder(what: string, order: readonly number[], retried: ReadonlySet<number>): void {
  for (const [i, line] of order.entries()) {
    const mayOvertake = (other: number): boolean => retried.has(line) && !retried.has(other);
    const early = order.slice(0, i).find((other) => other > line && !mayOvertake(other));
    if (early !== undefined) throw new Broken(`${early} precedes ${line} in ${what}`);
  }
}
