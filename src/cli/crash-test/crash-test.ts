/** Runs a job with and without kills for several task counts, and compares each run with the first. */
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { locate } from '../../connectors/index.ts';
import { assert, fault, present } from '../../core/index.ts';
import { type ExplainedPlan, isPipe, type JobSpec, traitsOf } from '../../job/index.ts';
import type { StreamDescription } from '../../operator/index.ts';
import type { ExitCode } from '../command.ts';
import type { CommandLine } from '../command-line.ts';
import { printJson } from '../commands/print.ts';
import { ask } from '../commands/reach.ts';
import { visibleLines } from '../format/index.ts';
import { type Io, write } from '../io.ts';
import { isScript, readSpec } from '../read-spec.ts';
import { withSourcePaths } from '../source-paths.ts';
import { type Call, causeOf, originOf } from './diagnosis.ts';
import { type LineSet, lineSetOf, surplusLine } from './line-sets.ts';
import { type Difference, type RunReport, runLine, type Verdict, verdictText } from './report.ts';
import { type Exit, type Kill, Trial } from './trial.ts';

const TASK_COUNTS = [1, 2, 4];
const INTERRUPTED = 130;

interface Run {
  readonly trial: Trial;
  readonly exit: Exit;
  readonly report: RunReport;
  readonly sinks: readonly LineSet[];
  /** The total of a count over all stages. */
  total(name: string): number;
}

export async function crashTest(line: CommandLine, io: Io): Promise<ExitCode> {
  const [, script] = line.words;
  if (!isScript(script)) {
    const problem = `crash-test needs a Python file that uses the rainstorm package, or a SQL file, not ${script}`;
    throw fault('USAGE', { problem });
  }
  const spec = await readSpec(line, io);
  const folder = await mkdtemp(join(tmpdir(), 'rainstorm-crash-test-'));
  const interrupted = new AbortController();
  const off = io.onInterrupt(() => interrupted.abort());
  try {
    return await new CrashTest({ line, io, spec, folder, signal: interrupted.signal }).run();
  } catch (error) {
    if (interrupted.signal.aborted) return INTERRUPTED;
    throw error;
  } finally {
    off();
    await rm(folder, { recursive: true, force: true, maxRetries: 3 });
  }
}

interface CrashTestOptions {
  readonly line: CommandLine;
  readonly io: Io;
  readonly spec: JobSpec;
  readonly folder: string;
  readonly signal: AbortSignal;
}

class CrashTest {
  readonly #options: CrashTestOptions;
  /** The file, its inputs and its replaced sources, as `run` and `plan` take them. */
  readonly #words: readonly string[];
  readonly #reports: RunReport[] = [];
  #graph: Pick<StreamDescription, 'sources' | 'steps' | 'sinks'> = {
    sources: [],
    steps: [],
    sinks: [],
  };
  #trials = 0;
  readonly #now: number;

  constructor(options: CrashTestOptions) {
    this.#options = options;
    this.#now = Math.floor(options.io.clock.wall());
    const { words, flags } = options.line;
    this.#words = [
      ...(['source', 'param', 'args', 'env', 'types', 'key', 'changes'] as const).flatMap((name) =>
        [flags[name] ?? []].flat().map((value) => `--${name}=${value}`),
      ),
      ...(flags.timeZone === undefined ? [] : [`--time-zone=${flags.timeZone}`]),
      '--',
      ...words.slice(1),
    ];
  }

  async run(): Promise<ExitCode> {
    const { line, io } = this.#options;
    const described = await this.#describe();
    if (described.code !== 0) return this.#passOn(described);
    const first = await this.#run(1);
    if (first.exit.code !== 0) return this.#passOn(first.exit);
    if (first.report.results === 0) {
      throw this.#refusal('it has no results to compare; give it input that produces some');
    }
    await this.#show(first.report);
    const verdict = await this.#disturb(first);
    if (line.flags.json) await printJson(io, { ...verdict, runs: this.#reports });
    else await write(io.stdout, `\n${visibleLines(verdictText(verdict, this.#reports))}\n`);
    return verdict.verdict === 'passed' ? 0 : 1;
  }

  /**
   * Stops at the first run that fails or differs. Kills are placed by an undisturbed run with the
   * same tasks.
   */
  async #disturb(first: Run): Promise<Verdict> {
    const { tasks: most } = this.#options.line.flags;
    for (const tasks of most === undefined ? TASK_COUNTS : new Set([1, most])) {
      const undisturbed = tasks === 1 ? first : await this.#run(tasks);
      const early = tasks === 1 ? null : await this.#judge(first, undisturbed);
      if (early !== null) return early;
      const killed = await this.#run(tasks, await undisturbed.trial.sizes());
      const verdict = await this.#judge(first, killed);
      if (verdict !== null) return verdict;
      assert(killed.report.kills.length > 0, 'a job with results has an input to be killed at');
    }
    return { verdict: 'passed' };
  }

  /**
   * Checks, before anything runs, that no real sink is left and that the sources can be read
   * repeatedly.
   */
  async #describe(): Promise<Exit> {
    const trial = this.#trial();
    const exit = await trial.describe(['plan', '--json', ...this.#words]);
    if (exit.code !== 0) return exit;
    const { sources, sinks, stages }: ExplainedPlan = JSON.parse(exit.stdout);
    if (stages.every(({ part }) => !part)) {
      throw this.#refusal('it does not use the rainstorm package; see `rainstorm help python`');
    }
    assert(
      sinks.every(({ file }) => file.startsWith(trial.folder)),
      'a crash test has only temporary sinks',
    );
    for (const { name, file, follow } of sources) {
      if (isPipe(file)) throw this.#refusal('stdin can be read only once; name the input files');
      const isLocal = locate(this.#options.spec, file).kind === 'local';
      if (isLocal || (traitsOf(file).holds === 'calls' && !follow)) continue;
      const remedy = name === null ? 'name that file' : `pass --source ${name}=FILE`;
      throw this.#refusal(
        `every run needs the same input, which ${file} may not give; save a sample in a local file and ${remedy}`,
      );
    }
    this.#graph = JSON.parse(await readFile(join(trial.folder, 'graph.json'), 'utf8'));
    return exit;
  }

  async #run(tasks: number, sizes = new Map<string, number>(), findsCalls = false): Promise<Run> {
    const { line, io, spec, folder } = this.#options;
    const trial = this.#trial();
    const [data, name] = [join(folder, 'data'), `${spec.name.slice(0, 40)}-${this.#trials - 1}`];
    const options = [
      `--data=${data}`,
      `--name=${name}`,
      `--tasks=${tasks}`,
      '--sync=os',
      '--quiet',
      `--max-dead-letters=${Number.MAX_SAFE_INTEGER}`, // the runs are compared by their number
    ];
    const exit = await trial.run(['run', ...options, ...this.#words], { sizes, findsCalls });
    const there: CommandLine = { ...line, flags: { ...line.flags, data }, given: ['data'] };
    const jobs = exit.code === 0 ? await ask(there, io, (service) => service.jobs()) : [];
    const stages = jobs.find((job) => job.name === name)?.stages ?? [];
    const total = (count: string): number => sum(stages.map(({ counts }) => counts[count] ?? 0));
    const sinks = await Promise.all(this.#graph.sinks.map((_, i) => lineSetOf(trial.sink(i))));
    const report = {
      tasks,
      tasksUsed: Math.max(1, ...stages.map((stage) => (stage.part ? stage.tasks : 1))),
      kills: await trial.notes<Kill>('kills'),
      results: sum(sinks.map(({ count }) => count)),
      deadLetters: total('dead'),
      outcome: 'reference' as const,
    };
    return { trial, exit, report, sinks, total };
  }

  /** Null if `run` has the same results and number of dead letters as `first`. */
  async #judge(first: Run, run: Run): Promise<Verdict | null> {
    if (run.exit.code !== 0) {
      await this.#show({ ...run.report, outcome: 'failed' });
      return { verdict: 'failed', error: failureOf(run.exit) };
    }
    const sink = run.sinks.findIndex(({ digest }, i) => digest !== first.sinks[i].digest);
    const isSame = sink < 0 && run.report.deadLetters === first.report.deadLetters;
    await this.#show({ ...run.report, outcome: isSame ? 'same' : 'different' });
    if (isSame) return null;
    const { steps, sinks } = this.#graph;
    const checksum = (of: Run, step: number): number => of.total(`checksum.${step}`);
    const differs = (step: number): boolean => checksum(first, step) !== checksum(run, step);
    const last =
      sink < 0 ? steps.findIndex((_, i) => differs(i)) : (sinks[sink].steps.at(-1) ?? -1);
    const inSink = sink < 0 ? null : await this.#inSink(first, run, sink);
    if (last < 0) return { verdict: 'different', sink: inSink, step: null, cause: null };
    const step = originOf(this.#graph, last, differs);
    const again = await this.#run(1, new Map(), true);
    const calls = await again.trial.notes<Call>('calls');
    const isRepeatable = checksum(again, step) === checksum(first, step);
    const cause = causeOf({ graph: this.#graph, step, calls, isRepeatable });
    return {
      verdict: 'different',
      sink: inSink,
      step: await this.#inStep(first, run, step),
      cause,
    };
  }

  async #inSink(first: Run, run: Run, sink: number): Promise<Difference> {
    const [expected, found] = [first.trial.sink(sink), run.trial.sink(sink)];
    return {
      name: this.#graph.sinks[sink].name,
      records: [first.sinks[sink].count, run.sinks[sink].count],
      missing: await surplusLine(expected, found, 'more-often'),
      unexpected: await surplusLine(found, expected, 'more-often'),
    };
  }

  async #inStep(first: Run, run: Run, step: number): Promise<Difference> {
    const [expected, found] = [first.trial.step(step), run.trial.step(step)];
    const { name, line } = present(this.#graph.steps[step], 'the step exists');
    return {
      name,
      line,
      records: [first.total(`${name}.out`), run.total(`${name}.out`)],
      missing: await surplusLine(expected, found, 'more-often'),
      unexpected: await surplusLine(found, expected, 'absent'), // a killed run repeats records here
    };
  }

  #trial(): Trial {
    const { io, line, spec, folder, signal } = this.#options;
    const replaced = withSourcePaths(spec, line.flags.source ?? [], io.cwd).sourcePaths ?? {};
    const own = join(folder, String(this.#trials++));
    return new Trial({ io, replaced, signal, now: this.#now, folder: own });
  }

  async #show(report: RunReport): Promise<void> {
    const { io, line } = this.#options;
    this.#reports.push(report);
    if (!line.flags.json) await write(io.stdout, `${runLine(report)}\n`);
  }

  /** The job does not work even when it is undisturbed. */
  async #passOn(exit: Exit): Promise<ExitCode> {
    await write(this.#options.io.stderr, `${failureOf(exit)}\n`);
    return exit.code ?? 1;
  }

  #refusal(problem: string): Error {
    return fault('CRASH_TEST_REFUSED', { script: this.#options.line.words[1], problem });
  }
}

function failureOf({ stderr, signal }: Exit): string {
  return `${stderr}${signal === null ? '' : `the run was ended by ${signal}`}`.trimEnd();
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((a, b) => a + b, 0);
}
