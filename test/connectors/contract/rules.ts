/** The failure policy as tests of whole jobs. A connector takes part by saying how each failure is provoked. */
import type { ExecutionContext } from 'ava';
import type { DeadLetterLine } from '../../../src/job/index.ts';
import { type Place, type Running, range } from '../../e2e/helpers/place.ts';
import { oneLine } from '../../helpers/one-line.ts';
import { until } from '../../helpers/poll.ts';

/** With it, a job fails at the third error in a row. */
export const RETRY_LIMIT = '200ms';
const DEAD_LETTERS_CODE = 4;

/** A state of the external system, which a test begins and ends. */
export interface Trouble {
  /** What the job must name as the cause. */
  readonly cause: RegExp;
  begin(): unknown;
  end(): unknown;
}

/** A job that copies numbered records to or from an external system, and keeps running. */
export interface Pipeline {
  readonly words: readonly string[];
  /** The job ends by itself. */
  readonly isBounded?: boolean;
  /** Adds records to the job's input. */
  add(ids: readonly number[]): unknown;
  /** The records that have arrived, in any order. */
  read(): Promise<number[]> | number[];
}

/** Each rule needs a pipeline, and something that only the connector's test knows. */
interface Needs {
  /** The sink refuses negative ids, or the source cannot decode them. */
  readonly badRecords: { readonly count: number; readonly cause: RegExp };
  /** A negative id is a record of more than 16 MiB. */
  readonly hugeRecord: object;
  readonly down: Trouble & { tries(): number };
  readonly temporary: Trouble;
  readonly permanent: Trouble;
  /** The server refuses two requests with a pause, and refuses the job if that is cut short. */
  readonly throttled: { begin(): unknown; refusals(): number };
  /** A batch of more than 10 records times out. */
  readonly slow: object;
}

export type Rule = keyof Needs;
export type Setup<R extends Rule> = Pipeline & Needs[R];
type Test<R extends Rule> = (t: ExecutionContext, place: Place, setup: Setup<R>) => Promise<void>;

/** For each rule, a setup or the reason why the rule cannot apply. */
export type Subject<Tools> = {
  readonly [R in Rule]: string | ((tools: Tools) => Promise<Setup<R>> | Setup<R>);
};

class Run {
  readonly running: Running;
  readonly #t: ExecutionContext;
  readonly #pipeline: Pipeline;
  readonly #expectedCode: number;
  #code: number | null = null;

  constructor(t: ExecutionContext, place: Place, pipeline: Pipeline, expectedCode = 0) {
    this.#t = t;
    this.#expectedCode = expectedCode;
    this.#pipeline = pipeline;
    this.running = place.start(pipeline.words);
    void this.running.ended.then(({ code }) => {
      this.#code = code;
    });
    t.teardown(() => this.suspend());
  }

  /** Stops waiting if the job fails. */
  async until(what: string, look: () => boolean | Promise<boolean>): Promise<void> {
    await until(
      async () => {
        if (this.#code !== null && this.#code !== this.#expectedCode)
          throw new Error(this.running.stderr());
        return look();
      },
      { what },
    );
  }

  /** Waits for exactly these records. */
  async expect(ids: readonly number[]): Promise<void> {
    const { read } = this.#pipeline;
    await this.until(`${ids.length} records`, async () => (await read()).length >= ids.length);
    this.#t.deepEqual(
      (await read()).sort((a, b) => a - b),
      ids,
    );
  }

  async suspend(): Promise<void> {
    if (this.#code === null) this.running.interrupt();
    await this.running.ended;
  }
}

/** Starts a job, and waits until it has copied the record 0. */
async function working(t: ExecutionContext, place: Place, pipeline: Pipeline): Promise<Run> {
  await pipeline.add([0]);
  const run = new Run(t, place, pipeline);
  await run.expect([0]);
  return run;
}

/** The job must fail with `message`, and lose nothing when it is resumed. */
function failsResumably(message: RegExp): Test<'temporary' | 'permanent'> {
  return async (t, place, setup) => {
    const { running } = await working(t, place, setup);
    await setup.begin();
    await setup.add([1, 2]);
    const { code, stderr } = await running.ended;
    t.is(code, 1, stderr);
    const failure = oneLine(stderr).slice(oneLine(stderr).search(message));
    t.regex(failure, message);
    t.regex(failure, setup.cause);
    await setup.end();
    await new Run(t, place, setup).expect([0, 1, 2]);
  };
}

/** Every second record of `count` is bad. Returns the dead letters. */
async function withBadRecords(
  t: ExecutionContext,
  place: Place,
  setup: Pipeline & { readonly count: number },
): Promise<DeadLetterLine[]> {
  const good = range(1, setup.count + 1);
  await setup.add([0, ...good.flatMap((id) => [-id, id])]);
  const run = new Run(t, place, setup, DEAD_LETTERS_CODE);
  await run.expect([0, ...good]);
  // A command loses its connection if the job's node exits meanwhile.
  if (setup.isBounded) await run.running.ended;
  const letters = (): Promise<DeadLetterLine[]> => place.list('dlq', 'show', 'job');
  await run.until('the dead letters', async () => (await letters()).length >= good.length);
  await run.suspend();
  return letters();
}

export const rules: { readonly [R in Rule]: readonly [title: string, test: Test<R>] } = {
  badRecords: [
    'any number of bad records become dead letters, and the others arrive once',
    async (t, place, setup) => {
      const letters = await withBadRecords(t, place, setup);
      const ids = letters.map(({ value }) => Number(/-(\d+)/.exec(value)?.[1]));
      t.deepEqual(
        ids.sort((a, b) => a - b),
        range(1, setup.count + 1),
      );
      t.deepEqual(
        letters.filter(({ reason }) => !setup.cause.test(reason)),
        [],
      );
    },
  ],
  hugeRecord: [
    'a huge record becomes a dead letter',
    async (t, place, setup) => {
      const letters = await withBadRecords(t, place, { ...setup, count: 1 });
      t.is(letters.length, 1);
      t.regex(letters[0].reason, /\b16(?:\.\d)? Mi?B/);
    },
  ],
  down: [
    'a server that is down is awaited beyond the retry limit, and the reason is shown',
    async (t, place, setup) => {
      const run = await working(t, place, setup);
      await setup.begin();
      await setup.add([1, 2]);
      await run.until('five tries', () => setup.tries() >= 5);
      await run.until('the reason', () => /waiting for /.test(run.running.stderr()));
      t.regex(oneLine(run.running.stderr()), setup.cause);
      await setup.end();
      await run.expect([0, 1, 2]);
    },
  ],
  temporary: [
    'a temporary error that does not pass fails the job at the retry limit',
    failsResumably(new RegExp(`no progress with \\S+ for ${RETRY_LIMIT}`)),
  ],
  permanent: ['a permanent error fails the job', failsResumably(/cannot use /)],
  throttled: [
    'the pause that the server asks for is kept',
    async (t, place, setup) => {
      const run = await working(t, place, setup);
      await setup.begin();
      await setup.add([1, 2]);
      await run.expect([0, 1, 2]);
      t.is(setup.refusals(), 2);
    },
  ],
  slow: [
    'a batch that times out is split',
    async (t, place, setup) => {
      await setup.add(range(0, 20));
      await new Run(t, place, setup).expect(range(0, 20));
    },
  ],
};

/** The tests of one source or sink, as titles and bodies. */
export function testsOf<Tools extends { readonly place: Place }>(
  name: string,
  subject: Subject<Tools>,
): [title: string, body: (t: ExecutionContext, tools: Tools) => Promise<void>][] {
  const testOf = <R extends Rule>(rule: R): ReturnType<typeof testsOf<Tools>> => {
    const [title, test] = rules[rule];
    const prepare: Subject<Tools>[R] = subject[rule];
    if (typeof prepare === 'string') return [];
    return [[`${name}: ${title}`, async (t, tools) => test(t, tools.place, await prepare(tools))]];
  };
  return (Object.keys(rules) as Rule[]).flatMap(testOf);
}
