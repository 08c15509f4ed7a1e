/**
 * Jobs of all shapes, and what each of them must come to.
 *
 * The value of a tuple tells where it comes from: `source:line`, and `/n` for each operator that made
 * several of it. What stands in the destination can so be traced back, whatever happened on the way.
 */
import { between, type Random, unit } from '../../src/core/index.ts';
import type { JobPlan } from '../../src/job/index.ts';
import { parseJobFile, planJob } from '../../src/job/index.ts';
import { evenSlots, slotOf } from '../../src/tuples/index.ts';
import { type GraphShape, graphJob } from './graph-jobs.ts';
import { countPart, joinPart, sourcePart } from './graph-parts.ts';
import { readerJob, readPart, tallyPart } from './reader-jobs.ts';
import type { OpenProgram, Program, Tuple } from './worker-operators.ts';
import { Counts, OpenWindows } from './worker-states.ts';
import { withSystem } from './worker-system.ts';

export const JOB = 'job';
export const DESTINATION = 'out';

type Run = keyof typeof programs;

interface Stage {
  readonly run: Run;
  readonly tasks: number;
  /** Numbers of the stages whose outputs it gets; 0 is the sources. */
  readonly from: readonly number[];
}

/** A stage behind the one before it, or behind the stages with these numbers. */
type ShapeStage = Run | readonly [Run, ...number[]];

export interface SimJob {
  readonly plan: JobPlan;
  readonly stages: readonly Stage[];
  /** Lines of each source. */
  readonly sources: readonly (readonly string[])[];
  readonly follow: boolean;
  readonly exactlyOnce: boolean;
  /** Stages have so many tasks at most while it runs, those with state only where they tell it; 0: nothing changes. */
  readonly tasksMax: number;
  readonly isRestless: boolean;
  /** The script of `fussy` is mended on the way, and what it died of is taken in again. */
  readonly isMended: boolean;
  /** It runs the parts of a graph instead of `stages`. */
  readonly graph?: GraphShape | 'readers';
  readonly writers?: Wish['writers'];
}

function isStateful(run: Run): boolean {
  return ['count', 'draw', 'total', 'clock', 'window'].includes(run);
}

/** Small and repeatable, for decisions about one value. */
function digest(text: string): number {
  return slotOf(Buffer.from(text), 0, text.length);
}

const KEYS = 5;

/** What each process of an operator does; `count` and `total` keep state. */
const programs = {
  pass: () => ({ answer: (input) => [input] }),
  /** Nothing, one or several outputs, under other keys. */
  spread: () => ({ answer: spread }),
  /** Makes its outputs others than those of `pass`. */
  mark: () => ({ answer: ({ key, value }) => [{ key, value: `${value}~` }] }),
  /** Lets few through. */
  sift: () => ({ answer: (input) => (digest(input.value) % 8 === 0 ? [input] : []) }),
  /** Dies of some inputs. */
  fussy: () => ({ answer: (input) => (digest(`x${input.value}`) % 9 === 4 ? null : [input]) }),
  /** Numbers what it is given, for each key. */
  count: () => {
    const state = new Counts();
    return {
      state,
      answer: ({ key, value }) => [{ key, value: `${value}#${state.next(key)}` }],
    };
  },
  /** Draws a lot for each input, and numbers those of each key with the same lot. */
  draw: (random: Random) => {
    const state = new Counts();
    return {
      state,
      answer({ key, value }) {
        const lot = between(random, 0, 3);
        return [{ key, value: `${value}#${lot}.${state.next(`${key} ${lot}`)}` }];
      },
    };
  },
  /** Says nothing before the end of its input. */
  total: () => {
    const state = new Counts();
    return {
      state,
      answer({ key }) {
        state.next(key);
        return [];
      },
      last: () => totals(state),
    };
  },
  /** Tells with each line its time, and the newest one so far. */
  clock: () => {
    const state = new OpenWindows();
    return {
      state,
      answer({ key, value }, marks = []) {
        const at = timeOf(value);
        state.newest = Math.max(state.newest, at);
        const withChangelog = marks.map((number) => ({ key: number, value: `@${state.newest}` }));
        return [{ key, value: `${value}@${state.newest}` }, ...withChangelog];
      },
    };
  },
  /** Counts the lines of each key in windows of time, and names those that come too late. */
  window: () => {
    const state = new OpenWindows();
    const closed = (watermark?: number): readonly Tuple[] =>
      state.close(watermark).map(([key, start, count]) => ({ key, value: `w:${start}=${count}` }));
    return {
      state,
      isMark: ({ value }) => value.startsWith('@'),
      answer({ key, value }) {
        const [line, newest] = value.split('@');
        state.newest = Math.max(state.newest, Number(newest));
        const outputs = closed();
        if (line === '' || state.add(key, timeOf(line))) return outputs;
        return [...outputs, { key, value: `late:${line.split(':')[1]}` }];
      },
      last: () => closed(Number.POSITIVE_INFINITY),
    };
  },
} as const satisfies Record<string, (random: Random) => Program>;

/** Lines come up to 11 out of order. */
function timeOf(line: string): number {
  return Number(line.split(':')[1]) - (digest(`t${line}`) % 12);
}

function spread({ value }: Tuple): readonly Tuple[] {
  const outputs = [1, 1, 0, 1, 3, 1, 2][digest(value) % 7];
  const key = (i: number): string => `k${(digest(value) + i) % KEYS}`;
  if (outputs === 1) return [{ key: key(0), value }];
  return Array.from({ length: outputs }, (_, i) => ({ key: key(i), value: `${value}/${i}` }));
}

/** How many there were of each key. */
function totals(counts: Counts): readonly Tuple[] {
  return counts.entries().map(([key, count]) => ({ key, value: `total:${count}` }));
}

const partPrograms = {
  left: sourcePart,
  right: sourcePart,
  join: joinPart,
  windows: countPart,
  read: readPart,
  tally: tallyPart,
};

export function programOf(name: string, isMended = false): OpenProgram {
  if (name === 'fussy-read') return (_, opening) => readPart(opening, !isMended);
  if (name in partPrograms)
    return (_, opening) => partPrograms[name as keyof typeof partPrograms](opening);
  return programs[isMended && name === 'fussy' ? 'pass' : (name as keyof typeof programs)];
}

/** Shapes by the operators of their stages. */
const shapes: readonly (readonly Run[])[] = [
  ['spread'],
  ['spread', 'count'],
  ['spread', 'pass'],
  ['fussy', 'spread'],
  ['spread', 'count', 'pass'],
  ['fussy'],
  ['sift', 'pass'],
  ['spread', 'fussy', 'count'],
  ['spread', 'total'],
  ['fussy', 'spread', 'total', 'pass'],
];

/** Shapes in which stages have several consumers, or several producers. */
export const graphs: readonly (readonly ShapeStage[])[] = [
  ['pass', ['mark', 0], ['pass', 1, 2]],
  ['spread', ['mark', 1], ['fussy', 1], ['pass', 2, 3]],
  ['spread', ['mark', 1], ['count', 1, 2]],
  ['fussy', ['spread', 0], ['mark', 1], ['pass', 2, 3]],
];

const LINES_MAX = 50;

/** Some sources end long before the others. */
function linesOf(random: Random): number {
  return between(random, 0, unit(random) < 0.4 ? 6 : LINES_MAX);
}

/** What a job is to be like; the rest is up to the seed. */
export interface Wish {
  readonly stages?: readonly ShapeStage[];
  /** How many lines each source has. */
  readonly lines?: readonly number[];
  readonly rate?: number;
  readonly follow?: boolean;
  readonly exactlyOnce?: boolean;
  readonly tasksMax?: number;
  /** Stages change their tasks again and again. */
  readonly isRestless?: boolean;
  /** Operators with state tell what changes in it. */
  readonly logsState?: boolean;
  /** How likely a process of an operator dies after a batch, before anything else is wrong. */
  readonly deaths?: number;
  /** One node after another is drained. */
  readonly isDrained?: boolean;
  readonly isMended?: boolean;
  readonly graph?: GraphShape | 'readers';
  /** The parts of the graph exchange lines, as in a job that an earlier release started. */
  readonly isFormat3?: boolean;
  /** Each task of the last stage delivers to an external system; `edited`: until another stage takes that over. */
  readonly writers?: 'kept' | 'edited';
  /** The readers fetch their records; `lossy`: some are gone when they do so again. */
  readonly ranges?: 'intact' | 'lossy';
  /** The readers share so many sources. */
  readonly files?: number;
}

/** Jobs whose dead letters are taken in again. */
export const withRetries: readonly Wish[] = [
  ['fussy'],
  ['fussy', 'spread'],
  ['spread', 'fussy', 'count'],
  ['fussy', 'count', 'pass'],
  ['fussy', 'mark', 'fussy', 'spread'],
  ['fussy', ['spread', 0], ['mark', 1], ['pass', 2, 3]],
].map((stages) => ({ stages: stages as readonly ShapeStage[], isMended: true, exactlyOnce: true }));

/** Sources that are read for a while by stages of up to four tasks. */
export const elastic: Wish = { tasksMax: 4, lines: [60, 90], rate: 300 };
export const restless: Wish = {
  ...elastic,
  isRestless: true,
  stages: ['pass', 'spread', 'pass'],
};

/** States that are told, one of an operator that does not always say the same. */
export const withChangelog: readonly Wish[] = [
  { logsState: true, lines: [60, 90], rate: 300, stages: ['spread', 'draw'], deaths: 0.1 },
  { logsState: true, lines: [40, 40], stages: ['spread', 'count', 'total'] },
];

/** States that go to other tasks with their keys. */
export const moving: readonly Wish[] = [
  { ...elastic, logsState: true, stages: ['spread', 'draw'], deaths: 0.1 },
  { ...elastic, logsState: true, stages: ['count', 'total'], isRestless: true },
  { ...elastic, logsState: true, stages: ['spread', 'count', 'pass'], lines: [40, 5, 60] },
];

/** States that go to other nodes with their tasks. */
export const drained: readonly Wish[] = [
  { logsState: true, lines: [90, 90], rate: 60, stages: ['spread', 'draw'], deaths: 0.1 },
  { logsState: true, lines: [200, 150], rate: 150, stages: ['count', 'total'] },
  { ...moving[1], lines: [120, 90], rate: 100 },
].map((wish) => ({ ...wish, isDrained: true }));

/** Windows that do so, behind the one task that has the times of all lines. */
export const windows: Wish = {
  ...elastic,
  ...{ logsState: true, lines: [150], stages: ['clock', 'window'], isRestless: true, deaths: 0.05 },
};

/** Several writers whose keys move: with state, without, and before an edit. */
export const withWriters: readonly Wish[] = [
  { ...moving[0], writers: 'kept' },
  { ...restless, stages: ['pass'], exactlyOnce: true, writers: 'kept' },
  { ...elastic, logsState: true, stages: ['spread', 'count'], follow: true, writers: 'edited' },
];

/** Parts of a graph with event time: with fixed tasks, and with keys that move again and again. */
export const parts: readonly Wish[] = [
  { graph: 'join', deaths: 0.03 },
  { graph: 'diamond' },
  { graph: 'join', tasksMax: 3, isRestless: true, deaths: 0.03 },
  { graph: 'diamond', tasksMax: 3, isRestless: true },
  { graph: 'join', deaths: 0.03, isFormat3: true },
];

/** Several tasks read one source: a fixed number, or one that changes again and again like that of their consumers. */
export const readers: readonly Wish[] = [
  { graph: 'readers', deaths: 0.03 },
  { graph: 'readers', tasksMax: 4, isRestless: true, deaths: 0.03 },
];

/** The same with ranges. */
export const withRanges: readonly Wish[] = [
  { ...readers[0], ranges: 'intact' },
  { ...readers[1], ranges: 'intact' },
  { ...readers[0], ranges: 'lossy' },
  { ...readers[1], ranges: 'lossy' },
];

/** The same for the files of a list, which are read in turn. */
export const withFileLists: readonly Wish[] = [...readers, ...withRanges.slice(0, 2)].map(
  (wish) => ({
    ...wish,
    files: 4,
    follow: false,
  }),
);

/** Readers whose dead letters are retried. */
export const withRetriedReaders: readonly Wish[] = [
  ...readers,
  withRanges[1],
  withFileLists[1],
].map((wish) => ({ ...wish, isMended: true }));

/**
 * The kind of job that `npm run soak -- worker` makes of a seed: stages of some grow and shrink or have several
 * consumers and producers, others tell their state, which may go with its keys, or take
 * dead letters in again.
 */
export function wishOf(seed: number): Wish {
  const turn = seed >> 2;
  if (seed % 4 === 1) {
    if (turn % 2 === 1) return withRetries[(turn >> 1) % withRetries.length];
    return { stages: graphs[(turn >> 1) % graphs.length] };
  }
  if (seed % 4 === 2) return [...withChangelog, ...moving, windows][turn % 6];
  return seed % 4 === 3 ? [elastic, restless, ...withWriters][turn % 5] : {};
}

export function jobOf(random: Random, wish: Wish = {}): SimJob {
  const { tasksMax = 0, isRestless = false, isMended = false, graph: shapeOfGraph } = wish;
  if (shapeOfGraph !== undefined) {
    const about = { follow: wish.follow ?? unit(random) < 0.25, tasksMax };
    const options = { ...about, id: JOB, destination: DESTINATION };
    const made =
      shapeOfGraph === 'readers'
        ? readerJob(random, {
            ...options,
            hasRanges: wish.ranges !== undefined,
            files: wish.files ?? 1,
            isMended,
          })
        : graphJob(random, { ...options, shape: shapeOfGraph, isFormat3: wish.isFormat3 ?? false });
    return {
      ...made,
      ...about,
      stages: [],
      exactlyOnce: true,
      isRestless,
      isMended,
      graph: shapeOfGraph,
    };
  }
  const shape = (wish.stages ?? shapes[between(random, 0, shapes.length)]).map((stage, i) => {
    const [run, ...from] = typeof stage === 'string' ? [stage, i] : stage;
    return { run, from };
  });
  const isCounting = shape.some(({ run }) => isStateful(run));
  const exactlyOnce = wish.exactlyOnce ?? (isCounting || unit(random) < 0.8);
  const follow = wish.follow ?? unit(random) < 0.25;
  const stages = shape.map((stage) => ({
    ...stage,
    tasks: [1, 1, 2, 1, 3][stage.run === 'clock' ? 0 : between(random, 0, 5)],
  }));
  const some = Array.from({ length: [1, 2, 2, 3][between(random, 0, 4)] }, () => linesOf(random));
  const sources = (wish.lines ?? some).map((length, source) =>
    Array.from({ length }, (_, line) => `${tasksMax === 0 ? '' : groupOf(line)}${source}:${line}`),
  );
  const rate = wish.rate ?? [0, 200, 500][between(random, 0, 3)];
  const spec = {
    name: 'sim',
    exactlyOnce,
    sources: sources.map((_, i) => ({ file: `hydfs:s${i}`, follow, rate })),
    stages: stages.map(({ run, tasks, from }, i) => ({
      ...{ name: `${run}${i}`, run, tasks },
      type: isStateful(run) ? 'aggregate' : 'transform',
      ...(tasksMax === 0 || isStateful(run) ? {} : { tasksMax }),
      ...(tasksMax === 0 || !from.includes(0) ? {} : { keyBy: 0 }),
    })),
    sink: { file: `hydfs:${DESTINATION}`, format: 'kv', columns: [] },
  };
  const chain = parseJobFile(JSON.stringify(spec), 'job.json', '/');
  const nameOf = (stage: number): string => (stage === 0 ? 'source' : spec.stages[stage - 1].name);
  const graph = chain.stages.map((stage, i) => {
    const { from } = stages[i];
    const logsState = wish.logsState === true && isStateful(stages[i].run);
    const own = { logsState, from: String(from) === String(i) ? [] : from.map(nameOf) };
    const { run } = stages[i];
    const moves = logsState && tasksMax > 0 && run !== 'clock';
    const times = { clock: 'given', window: 'taken' } as const;
    return {
      ...stage,
      ...own,
      ...(moves ? { tasksMax, movesState: true } : {}),
      times: run === 'clock' || run === 'window' ? times[run] : 'own',
    };
  });
  const { writers } = wish;
  const toFile = planJob(JOB, { ...chain, stages: graph });
  const plan = writers === undefined ? toFile : withSystem(toFile);
  return { plan, stages, sources, follow, exactlyOnce, tasksMax, isRestless, isMended, writers };
}

/** The first column of a line, by which the first stage groups. */
function groupOf(line: number): string {
  return `${'abcdefgh'[digest(`g${line}`) % 8]},`;
}

/** What a job must come to when so many lines of each source were read. */
export interface Expected {
  /** Lines of the destination, each with the way that it took; counts are left out. */
  readonly outputs: ReadonlyMap<string, string>;
  /** `stage value` of each input that no operator survived. */
  readonly dead: ReadonlySet<string>;
  /** Inputs of each stage, from 1 on. */
  readonly inputs: readonly number[];
}

interface Underway extends Tuple {
  /** The tasks that it passed: those before it on the same way stay before it. */
  readonly way: string;
}

export function expected(job: SimJob, read: readonly number[]): Expected {
  const { stages, sources, tasksMax, isMended } = job;
  const dead = new Set<string>();
  const inputs: number[] = [];
  /** What each stage has given, by its number. */
  const given = [
    sources.flatMap((lines, source) =>
      lines.slice(0, read[source]).map((value, line): Underway => {
        const key = tasksMax === 0 ? `hydfs:s${source}:${line}` : value.split(',')[0];
        return { key, value, way: `s${source}` };
      }),
    ),
  ];
  stages.forEach(({ run, tasks, from }, i) => {
    const tuples = from.flatMap((stage) => given[stage]);
    inputs.push(tuples.length);
    const table = evenSlots(tasks, 1).tasks;
    if (run === 'total') {
      const counts = new Counts();
      for (const { key } of tuples) counts.next(key);
      given.push(totals(counts).map((output) => ({ ...output, way: output.key })));
      return;
    }
    if (run === 'window') {
      const program = programs.window();
      const outputs = [...tuples.flatMap((tuple) => program.answer(tuple)), ...program.last()];
      const wayOf = ({ key, value }: Tuple): string => `${key} ${value.split(':')[0]}`;
      given.push(outputs.map((output) => ({ ...output, way: wayOf(output) })));
      return;
    }
    const counts = run === 'count' || run === 'draw';
    const program: Program = counts ? { answer: (input) => [input] } : programs[run]();
    const outputs = tuples.flatMap((input) => {
      const first = program.answer(input);
      if (first === null) dead.add(`${run}${i} ${input.value}`);
      const answers = isMended ? (first ?? [input]) : first;
      const key = Buffer.from(input.key);
      const slot = slotOf(key, 0, key.length);
      const way = `${input.way} ${i}.${tasksMax === 0 ? table[slot] : slot}`;
      return (answers ?? []).map((output) => ({ ...output, way }));
    });
    given.push(outputs);
  });
  const last = given.at(-1) ?? [];
  const outputs = new Map(last.map(({ key, value, way }) => [`${key}: ${value}`, way]));
  return { outputs, dead, inputs };
}
