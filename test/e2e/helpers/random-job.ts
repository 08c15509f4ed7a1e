/**
 * Carries out the plan of a generated job (test/sdk/random_graphs/engine_plan.py) on the real engine,
 * and has the model check the results. Only a job that is to be killed runs in a process of its own.
 */
import { execFile } from 'node:child_process';
import { appendFileSync, copyFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { promisify } from 'node:util';
import type { ExecutionContext } from 'ava';
import { command } from '../../cli/helpers.ts';
import { oneLine } from '../../helpers/one-line.ts';
import { until } from '../../helpers/poll.ts';
import { descendantsOf, identify, signal } from '../../helpers/process-tree.ts';
import { projectRoot, type Running, startRainstorm } from '../../helpers/processes.ts';
import { Place } from './place.ts';

export const MODES = ['bounded', 'running', 'retry-ended', 'retry-running'] as const;
type Mode = (typeof MODES)[number];

interface Action {
  readonly operation: keyof RandomJob['operations'];
  /** By file, the lines to append before the operation. */
  readonly append: Readonly<Record<string, string>>;
  /** For a rescale or a savepoint. */
  readonly tasks: number;
}

interface Plan {
  readonly tasks: number;
  readonly actions: readonly Action[];
  /** How many records each source has; null unless some are followed. */
  readonly records: readonly number[] | null;
  /** The job has failures and no results, and so fails. */
  readonly onlyFails: boolean;
}

interface Letter {
  readonly value: string;
  readonly retried: boolean;
}

interface JobRow {
  readonly state: string;
  readonly stages: readonly {
    readonly name: string;
    /** Only of a stage that can be scaled. */
    readonly sharing?: number;
  }[];
}

interface TaskRow {
  readonly stage: number;
  readonly counts: { readonly in?: number };
}

const TASKS_MAX = 3;

/** Jobs use the DataFrame libraries if this interpreter has them. */
function python(): string {
  return process.env.PYTHON ?? 'python3';
}

async function generator(...args: string[]): Promise<string> {
  const PYTHONPATH = [join(projectRoot, 'test', 'sdk'), join(projectRoot, 'operators')].join(
    delimiter,
  );
  const options = { env: { ...process.env, PYTHONPATH } };
  return (await promisify(execFile)(python(), ['-B', '-m', 'random_graphs', ...args], options))
    .stdout;
}

/** By source, from the head of a savepoint's first frame (src/job-manager/savepoints/README.md). */
function savedRecords(savepoint: Buffer): number[] {
  const frame = 'RainStorm savepoint\n'.length + 4;
  const head = savepoint.subarray(frame + 8, frame + 8 + savepoint.readUInt32LE(frame));
  return JSON.parse(head.toString()).sources.map(({ records }: { records: number }) => records);
}

export async function checkRandomJob(
  t: ExecutionContext,
  mode: Mode,
  seed: number,
  place = new Place(t),
): Promise<void> {
  const plan: Plan = JSON.parse(await generator('plan', mode, `${seed}`, place.dir));
  const job = new RandomJob(t, place, plan);
  await job.run();
  if (plan.onlyFails) return;
  place.write('outcome.json', JSON.stringify(await job.outcome()));
  await t.notThrowsAsync(generator('check', mode, `${seed}`, place.dir));
}

class RandomJob {
  readonly #t: ExecutionContext;
  readonly #place: Place;
  readonly #plan: Plan;
  readonly #env = { PYTHON: python() };
  #engine: Running | null = null;
  #script = 'job.py';
  #tasks: number;
  #wasParallel = false;
  #from: string[] = [];
  /** By source, the records that had been read before the savepoint. */
  #saved: number[] = [];

  readonly operations = {
    'kill engine': async (): Promise<void> => {
      await (await this.#running()).kill('SIGKILL');
      this.#engine = null;
    },
    'kill python': async ({ tasks }: Action): Promise<void> => {
      const { pid } = await this.#running();
      const isPython = (each: number) => /python.*\.py/.test(identify(each)?.command ?? '');
      const find = (): number[] => descendantsOf(pid).filter(isPython);
      const found = await until(() => find().length > 0 && find(), { what: 'a Python process' });
      signal(found[tasks % found.length], 'SIGKILL');
    },
    /** From another file, because a process that starts after an edit in place loads it unchecked. */
    update: async (): Promise<void> => {
      this.#script = 'revised.py';
      await this.#done('update', this.#writeJobFile());
    },
    savepoint: async ({ tasks }: Action): Promise<void> => {
      await this.#done('savepoint', 'job', 'job.savepoint', '--stop');
      await this.#ended();
      this.#saved = savedRecords(this.#place.bytes('job.savepoint'));
      this.#from = ['--from', 'job.savepoint'];
      this.#tasks = tasks;
    },
    rescale: async ({ tasks }: Action): Promise<void> => {
      const scalable = (await this.#row()).stages.filter(({ sharing }) => sharing !== undefined);
      for (const { name } of scalable) await this.#done('scale', 'job', name, `${tasks}`);
    },
    /** The records fail again, or the retry is refused; neither may change a result. */
    retry: async (): Promise<void> => {
      const { code, stderr } = await command(this.#place.dir, ['dlq', 'retry', 'job'], {
        env: this.#env,
      });
      if (code !== 0) this.#t.regex(stderr, /cannot retry the dead letters/);
    },
    'await failure': async (): Promise<void> => {
      await until(async () => (await this.#letters()).length > 0, { what: 'a dead letter' });
    },
    /** An update comes first, so that no record fails after the retry has chosen its letters. */
    'fix and retry': async (): Promise<void> => {
      if (this.#engine !== null) await this.operations.update();
      else copyFileSync(this.#place.path('revised.py'), this.#place.path('job.py'));
      await this.#done('dlq', 'retry', 'job');
    },
    stop: async (): Promise<void> => {
      // A lookup table may have been read more than once.
      const hasRead = async (): Promise<boolean> => {
        const read = await this.#read();
        return (this.#plan.records ?? []).every((records, source) => read[source] >= records);
      };
      await until(hasRead, { what: `${this.#plan.records} records of the sources` });
      await command(this.#place.dir, ['stop', 'job'], { env: this.#env });
      await this.#ended(this.#plan.onlyFails);
    },
  };

  constructor(t: ExecutionContext, place: Place, plan: Plan) {
    this.#t = t;
    this.#place = place;
    this.#plan = plan;
    this.#tasks = plan.tasks;
  }

  async run(): Promise<void> {
    const { records, actions, onlyFails } = this.#plan;
    if (records === null) {
      const { code, stderr } = await command(this.#place.dir, this.#words(), { env: this.#env });
      this.#t.true(/nothing got through/.test(stderr) || code === (await this.#dueCode()), stderr);
    }
    for (const action of actions) {
      if (records !== null) await this.#running();
      for (const [file, lines] of Object.entries(action.append))
        appendFileSync(this.#place.path(file), lines);
      await this.operations[action.operation](action);
    }
    if (this.#from.length === 0 && !onlyFails)
      this.#t.regex(await this.#done('verify', 'job'), /PROVED/);
  }

  async outcome(): Promise<{ queue: string[]; wasParallel: boolean }> {
    const open = (await this.#letters()).filter(({ retried }) => !retried);
    return { queue: open.map(({ value }) => value), wasParallel: this.#wasParallel };
  }

  #words(): string[] {
    this.#wasParallel ||= this.#tasks > 1;
    if (this.#plan.records === null) return ['run', 'job.py', '--tasks', `${this.#tasks}`];
    return ['run', this.#writeJobFile(), ...this.#from];
  }

  #writeJobFile(): string {
    const tasks = this.#tasks > 1 ? { tasks: this.#tasks, tasksMax: TASKS_MAX } : {};
    const stages = [{ name: 'job', type: 'transform', run: this.#script, ...tasks }];
    this.#place.write('job.yaml', JSON.stringify({ stages }));
    return 'job.yaml';
  }

  async #running(): Promise<Running> {
    if (this.#engine !== null) return this.#engine;
    const options = { cwd: this.#place.dir, env: this.#env, deadlineMs: 600_000 };
    this.#engine = startRainstorm(this.#t, this.#words(), options);
    await this.#engine.untilStderr(/job: running/);
    return this.#engine;
  }

  async #ended(mayFail = false): Promise<void> {
    const { code, stderr } = await (await this.#running()).ended;
    this.#t.true((mayFail && code === 1) || code === (await this.#dueCode()), stderr);
    this.#engine = null;
  }

  async #done(...words: string[]): Promise<string> {
    const { code, stdout, stderr } = await command(this.#place.dir, words, { env: this.#env });
    if (code !== 0 && code !== (await this.#dueCode()))
      throw new Error(`${words.join(' ')}: ${stdout}${stderr}${this.#engine?.stderr()}`);
    return stdout + oneLine(stderr);
  }

  /** @throws Error if the job has failed */
  async #row(): Promise<JobRow> {
    const [row]: JobRow[] = await this.#place.list('jobs');
    if (row.state === 'failed') throw new Error(this.#engine?.stderr());
    return row;
  }

  /** The records that each source has read. */
  async #read(): Promise<number[]> {
    await this.#row();
    const tasks: TaskRow[] = await this.#place.list('tasks', 'job');
    const sources = tasks.filter(({ stage }) => stage === 0);
    return sources.map(({ counts }, i) => (this.#saved[i] ?? 0) + (counts.in ?? 0));
  }

  async #dueCode(): Promise<number> {
    const saved = this.#from.length === 0 ? [] : await this.#letters('--earlier');
    return [...saved, ...(await this.#letters())].some(({ retried }) => !retried) ? 4 : 0;
  }

  #letters(...options: string[]): Promise<Letter[]> {
    return this.#place.list('dlq', 'show', 'job', ...options);
  }
}
