/** `--spark`: starts a Python file or a query as a Spark driver. `operators/rainstorm/spark` does the rest. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { constants, tmpdir } from 'node:os';
import { delimiter, join, relative, resolve } from 'node:path';
import { fault, present } from '../core/index.ts';
import { isQuery } from '../job/index.ts';
import {
  bundledOperators,
  findPython,
  projectRoot,
  pythonOf,
  QUERY_SCRIPT,
  queryExitCode,
  queryVariables,
  sqlEnvironment,
  startsStream,
  withStartup,
} from '../operator/index.ts';
import type { ExitCode } from './command.ts';
import { type CommandLine, kebabCase } from './command-line.ts';
import type { Io } from './io.ts';
import { settingsOf } from './job-settings.ts';
import type { FlagName } from './options.ts';
import { queryOptions } from './query-job.ts';

/** The options that the driver takes; it has the same ones under `spark-submit`. */
const PASSED: readonly FlagName[] = [
  'to',
  'format',
  'columns',
  'source',
  'tasks',
  'name',
  'overwrite',
  'strict',
  'files',
  'sparkConf',
];
/** Those that are part of a query. */
const OF_QUERIES: readonly FlagName[] = ['types', 'key', 'changes', 'timeZone', 'env'];

export async function runOnSpark(line: CommandLine, io: Io): Promise<ExitCode> {
  const { spark: master = '' } = line.flags;
  const [command, job, ...inputs] = line.words;
  const path = resolve(io.cwd, job);
  const isSql = !line.positional && (command === 'sql' || isQuery(job));
  const isFile = command !== 'sql' || (isQuery(job) && existsSync(path)) || /^\S+\.sql$/.test(job);
  const options = driverOptions(line, isSql ? OF_QUERIES : []);
  if (master === '') throw usage('--spark needs a master URL, such as spark://HOST:7077');
  if (isFile && !existsSync(path)) throw usage(`there is no file ${job}`);
  if (!isSql && (line.positional || !job.endsWith('.py') || !(await startsStream(path)))) {
    throw usage(
      `--spark needs a Python file that uses the rainstorm package, or a query, not ${job}`,
    );
  }
  const query = isSql && queryEnvironment(line, isFile ? relative(io.cwd, path) : null);
  const folder = await mkdtemp(join(tmpdir(), 'rainstorm-spark-'));
  try {
    const bundled = bundledOperators(folder);
    const script = isSql
      ? present(bundled.path(QUERY_SCRIPT), 'the script of queries is bundled')
      : path;
    const python = await findPython(isFile ? job : 'the query', io.env, pythonOf(script));
    const packages = bundled.packages();
    const own = {
      PYTHONPATH: [packages, io.env.PYTHONPATH ?? []].flat().join(delimiter),
      ...sqlEnvironment(folder, io.env),
    };
    const startup = { script, root: isFile ? projectRoot(path) : null, unpassed: [], packages };
    const child = spawn(python.path, ['-B', script, ...options, '--', ...inputs], {
      cwd: io.cwd,
      env: { ...io.env, ...query, ...(await withStartup(own, startup)), RAINSTORM_SPARK: master },
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    child.stdout.pipe(io.stdout, { end: false });
    child.stderr.pipe(io.stderr, { end: false });
    io.closed.addEventListener('abort', () => child.stdout.destroy());
    const off = io.onInterrupt((signal) => child.kill(signal));
    await once(child, 'close').finally(off);
    const code = child.exitCode ?? 128 + constants.signals[child.signalCode ?? 'SIGKILL'];
    return isSql ? queryExitCode(code) : code;
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}

/** `file` is relative, so that the executors find their copy. Without it, the query is on the command line. */
function queryEnvironment(
  { flags, words }: CommandLine,
  file: string | null,
): Record<string, string> {
  const options = JSON.stringify(queryOptions(flags));
  const query = file === null ? ['--text', options, words[1]] : ['--file', file, options];
  const env = settingsOf(flags)?.env ?? {};
  return { ...env, ...queryVariables({ env }), RAINSTORM_SPARK_QUERY: JSON.stringify(query) };
}

function driverOptions({ flags, given }: CommandLine, skipped: readonly FlagName[]): string[] {
  return [...new Set(given)].flatMap((name) => {
    if (name === 'spark' || skipped.includes(name)) return [];
    const option = `--${kebabCase(name)}`;
    if (!PASSED.includes(name)) throw usage(`${option} does not apply to --spark; leave it out`);
    return [flags[name]].flat().map((value) => (value === true ? option : `${option}=${value}`));
  });
}

function usage(problem: string): Error {
  return fault('USAGE', { problem });
}
