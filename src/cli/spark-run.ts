/** `rainstorm run --spark`: starts the Python file as a Spark driver. `operators/rainstorm/spark` does the rest. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { constants, tmpdir } from 'node:os';
import { delimiter, join, resolve } from 'node:path';
import { fault } from '../core/index.ts';
import {
  bundledOperators,
  findPython,
  projectRoot,
  pythonOf,
  startsStream,
  withStartup,
} from '../operator/index.ts';
import type { ExitCode } from './command.ts';
import { type CommandLine, kebabCase } from './command-line.ts';
import type { Io } from './io.ts';
import type { FlagName } from './options.ts';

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

export async function runOnSpark(line: CommandLine, io: Io): Promise<ExitCode> {
  const { spark: master = '' } = line.flags;
  const [, script, ...inputs] = line.words;
  const path = resolve(io.cwd, script);
  const options = driverOptions(line);
  if (master === '') throw usage('--spark needs a master URL, such as spark://HOST:7077');
  if (!existsSync(path)) throw usage(`there is no file ${script}`);
  if (line.positional || !script.endsWith('.py') || !(await startsStream(path))) {
    throw usage(`--spark needs a Python file that uses the rainstorm package, not ${script}`);
  }
  const python = await findPython(script, io.env, pythonOf(path));
  const folder = await mkdtemp(join(tmpdir(), 'rainstorm-spark-'));
  try {
    const packages = bundledOperators(folder).packages();
    const own = { PYTHONPATH: [packages, io.env.PYTHONPATH ?? []].flat().join(delimiter) };
    const startup = { script: path, root: projectRoot(path), unpassed: [], packages };
    const child = spawn(python.path, ['-B', path, ...options, '--', ...inputs], {
      cwd: io.cwd,
      env: { ...io.env, ...(await withStartup(own, startup)), RAINSTORM_SPARK: master },
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    child.stdout.pipe(io.stdout, { end: false });
    child.stderr.pipe(io.stderr, { end: false });
    io.closed.addEventListener('abort', () => child.stdout.destroy());
    const off = io.onInterrupt((signal) => child.kill(signal));
    await once(child, 'close').finally(off);
    return child.exitCode ?? 128 + constants.signals[child.signalCode ?? 'SIGKILL'];
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}

function driverOptions({ flags, given }: CommandLine): string[] {
  return [...new Set(given)].flatMap((name) => {
    if (name === 'spark') return [];
    const option = `--${kebabCase(name)}`;
    if (!PASSED.includes(name)) throw usage(`${option} does not apply to --spark; leave it out`);
    return [flags[name]].flat().map((value) => (value === true ? option : `${option}=${value}`));
  });
}

function usage(problem: string): Error {
  return fault('USAGE', { problem });
}
