/** Jobs that run the graph of `graph-parts.ts`, and their results, worked out without watermarks or tasks. */
import { between, type Random, unit } from '../../src/core/index.ts';
import {
  type JobPlan,
  type PartMode,
  type PartOutput,
  parseJobFile,
  planJob,
  type StageSpec,
} from '../../src/job/index.ts';
import {
  countKey,
  type Event,
  JOIN_SPAN,
  parseEvent,
  QUIET_AFTER,
  WINDOW_LENGTH,
} from './graph-parts.ts';

/** In a `diamond`, one part reads a source's part both directly and through the join. */
export type GraphShape = 'join' | 'diamond';

export interface GraphOptions {
  readonly id: string;
  readonly destination: string;
  readonly shape: GraphShape;
  readonly isFormat3: boolean;
  readonly follow: boolean;
  readonly tasksMax: number;
}

const SOURCES = ['left', 'right'];
const EVENTS_MAX = 70;
const KEYS = 9;

export function graphJob(
  random: Random,
  options: GraphOptions,
): { plan: JobPlan; sources: string[][] } {
  const { id, destination, follow } = options;
  const sources = SOURCES.map((name) => eventsOf(random, name));
  const file = {
    name: 'sim',
    sources: SOURCES.map((_, i) => ({
      file: `hydfs:s${i}`,
      follow,
      rate: [0, 150, 300, 300][between(random, 0, 4)],
    })),
    stages: [{ name: 'results', run: 'pass', type: 'transform' }],
    sink: { file: `hydfs:${destination}`, format: 'value', columns: [] },
  };
  const spec = parseJobFile(JSON.stringify(file), 'job.json', '/');
  const [results] = spec.stages;
  const stages = [...partsOf(random, results, options), { ...results, from: ['join', 'count'] }];
  const format = options.isFormat3 ? {} : ({ dataFormat: 4 } as const);
  return { plan: planJob(id, { ...spec, ...format, stages }), sources };
}

function partsOf(random: Random, base: StageSpec, { shape, tasksMax }: GraphOptions): StageSpec[] {
  const to = (name: string): PartOutput => ({ kind: 'part', name, stages: [name] });
  const sink: PartOutput = { kind: 'sink', name: 'results', stages: ['results'] };
  const stage = (
    name: string,
    mode: PartMode,
    outputs: PartOutput[],
    numbers: number[] = [],
  ): StageSpec => {
    const inputs = numbers.length === 0 ? [] : [{ source: name, numbers, stages: [] }];
    const plan = { parallel: true, splitSources: [] };
    const part = { of: 'graph', name, mode, plan, steps: [], inputs, outputs };
    return { ...base, name, run: name === 'count' ? 'windows' : name, protocol: 'batch', part };
  };
  const reading = (source: number, outputs: PartOutput[]): StageSpec => ({
    ...stage(SOURCES[source], 'ordered', outputs, [source]),
    ...{ from: ['source'], sources: [source] },
  });
  const keyed = (name: string, from: string[], outputs: PartOutput[]): StageSpec => ({
    ...stage(name, 'keyed', outputs),
    ...{ from, type: 'aggregate', logsState: true, movesState: true },
    ...{ tasks: between(random, 1, 4), tasksMax },
  });
  const isDiamond = shape === 'diamond';
  return [
    reading(0, isDiamond ? [to('count'), to('join')] : [to('join')]),
    reading(1, [to('join')]),
    keyed('join', SOURCES, [sink, to('count')]),
    keyed('count', isDiamond ? ['left', 'join'] : ['join'], [sink]),
  ];
}

/** In time order. Some sources end long before the other, or run far ahead of it. */
function eventsOf(random: Random, source: string): string[] {
  const length = between(random, 0, unit(random) < 0.2 ? 6 : EVENTS_MAX);
  const gapMax = [2, 3, 6][between(random, 0, 3)];
  let at = 0;
  return Array.from({ length }, (_, line) => {
    at += between(random, 0, gapMax + 1);
    return `k${between(random, 0, KEYS)},${at},${source}:${line}`;
  });
}

/** The lines of the destination when the sources have given these lines. */
export function graphResults(
  shape: GraphShape,
  sources: readonly (readonly string[])[],
): Set<string> {
  const [left, right] = sources.map((lines) => lines.map(parseEvent));
  const matches = left.flatMap((a) =>
    right
      .filter((b) => a.key === b.key && Math.abs(a.at - b.at) <= JOIN_SPAN)
      .map((b): Event => ({ key: a.key, at: Math.max(a.at, b.at), id: `${a.id}+${b.id}` })),
  );
  const all = [...left, ...right];
  const quiet = all.filter(({ key, at }) =>
    all.every((other) => other.key !== key || other.at <= at || other.at > at + QUIET_AFTER),
  );
  const windows = new Map<string, number>();
  for (const event of shape === 'diamond' ? [...matches, ...left] : matches) {
    const window = `${countKey(event)} ${Math.floor(event.at / WINDOW_LENGTH) * WINDOW_LENGTH}`;
    windows.set(window, (windows.get(window) ?? 0) + 1);
  }
  return new Set([
    ...matches.map(({ id }) => `match ${id}`),
    ...quiet.map(({ key, at }) => `quiet ${key} ${at + QUIET_AFTER}`),
    ...[...windows].map(([window, count]) => `window ${window} ${count}`),
  ]);
}
