/**
 * A job whose source has several readers, with a model of the Python package for it:
 *
 *   read ─┬▶ tally ─▶ results
 *         └─────────▶ results
 *
 * `read` drops some events, and copies others straight to the results, where they must stay in order. `tally` numbers
 * the events of each key, so its results show their order. A part that sees the engine break the batch protocol writes
 * a `violation` to the results.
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
import { parseEvent, Sections } from './graph-parts.ts';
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
}

export function readerJob(
  random: Random,
  { id, destination, follow, tasksMax, hasRanges }: ReaderOptions,
): { plan: JobPlan; sources: string[][] } {
  const length = between(random, EVENTS_MAX / 4, EVENTS_MAX) * (hasRanges ? 4 : 1);
  const events = Array.from({ length }, (_, line) => `k${between(random, 0, KEYS)},0,${line}`);
  const rate = hasRanges ? 0 : [0, 150, 300, 300][between(random, 0, 4)];
  const file = {
    name: 'sim',
    sources: [{ file: 'hydfs:s0', follow, rate }],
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
    inputs: [{ source: 'events', numbers: [0], stages: [] }],
    outputs: [sink, { kind: 'part', name: 'tally', stages: ['tally'] }],
  });
  const tally = stage('tally', { mode: 'keyed', inputs: [], outputs: [sink] });
  const tasks = between(random, 1, 4);
  const stages: StageSpec[] = [
    { ...read, tasks: between(random, tasksMax > 0 ? 1 : 2, 4) },
    { ...tally, tasks, type: 'aggregate', logsState: true, movesState: true },
    { ...results, from: ['read', 'tally'] },
  ];
  return { plan: planJob(id, { ...spec, dataFormat: 4, stages }), sources: [events] };
}

const isDropped = (line: number): boolean => line % 11 < 3;
const isCopied = (line: number): boolean => line % 3 === 0;
export const hasNoResult = (line: number): boolean => isDropped(line) && !isCopied(line);

/** An event gets its position as its time, and the end of the input is a watermark. */
export function readPart(opening: PartOpening): PartProgram {
  return {
    batch(lines, tags) {
      const out = new Sections(opening, tags);
      const events = tags.marker ? [] : lines.map(parseEvent);
      for (const [i, event] of events.entries()) {
        const line = Number(event.id);
        if (line !== (tags.line ?? Number.NaN) + i) out.result(`violation line ${tags.line}`);
        if (isCopied(line)) out.result(`copy ${line}`);
        if (!isDropped(line)) out.event('tally', { ...event, at: (tags.position ?? 0) + i });
      }
      return out.encode();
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
        if (state.shared.hasEnded) out.result(`violation ${id} follows the end`);
        if (at <= before) out.result(`violation position ${at} follows ${before}`);
        state.set(key, { count: count + 1, at });
        out.result(`tally ${key} ${id} ${count + 1}`);
      }
      return out.encode();
    },
    end: (tags) => new Sections(opening, tags).encode(),
  };
}

/** The lines of the destination when the source has given these lines. */
export function readerResults(lines: readonly string[]): Set<string> {
  const results = new Set<string>();
  const counts = new Map<string, number>();
  for (const [line, { key }] of lines.map(parseEvent).entries()) {
    if (isCopied(line)) results.add(`copy ${line}`);
    if (isDropped(line)) continue;
    counts.set(key, (counts.get(key) ?? 0) + 1);
    results.add(`tally ${key} ${line} ${counts.get(key)}`);
  }
  return results;
}

/** @throws Broken */
export function checkCopies(lines: readonly string[]): void {
  const copies = lines.filter((line) => line.startsWith('copy '));
  const numbers = copies.map((line) => Number(line.slice('copy '.length)));
  const early = numbers.findIndex((number, i) => number > numbers[i + 1]);
  if (early >= 0) throw new Broken(`${copies[early]} precedes ${copies[early + 1]}`);
}
