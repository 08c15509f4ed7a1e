/** `rainstorm run`: a job in this process, or one of a cluster, followed to its end. */

import { existsSync, readdirSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { basename, dirname, join, resolve } from 'node:path';
import { tagConnectors } from '../connectors/index.ts';
import { closingAfter, Fault, fault, isFault, reasonOf } from '../core/index.ts';
import {
  foreignFormat,
  isQuery,
  type JobSpec,
  parseJobFile,
  parsePositional,
  refusePassword,
  sinkSpecs,
  suggest,
  withName,
  withSettings,
} from '../job/index.ts';
import { type NodeOptions, openRun, ownerOf } from '../node/index.ts';
import { isStream } from '../operator/index.ts';
import { runInCluster } from './cluster-run.ts';
import type { ClusterRun } from './cluster-submit.ts';
import type { ExitCode } from './command.ts';
import type { CommandLine } from './command-line.ts';
import { targetOf } from './commands/reach.ts';
import { printDryRun } from './dry-run.ts';
import { type Io, write } from './io.ts';
import { freshnessOf, settingsOf } from './job-settings.ts';
import { LocalRun } from './local-run.ts';
import type { Flags } from './options.ts';
import { previewRun } from './preview-run.ts';
import { clusterOnHosts, givenHosts } from './provisioning.ts';
import { queryJob } from './query-job.ts';
import type { Retry } from './retried.ts';
import { withSourcePaths } from './source-paths.ts';
import { outputNameWarning, streamJob } from './stream-job.ts';

/** Names that a job file is never given. */
const DATA_FILE = /\.(?:csv|tsv|jsonl|ndjson|log|gz|zst)$/i;

/** Runs the job of `line`: a job file, a Python file or the positional form. */
export async function run(line: CommandLine, io: Io): Promise<ExitCode> {
  if (line.flags.spark !== undefined) return (await import('./spark-run.ts')).runOnSpark(line, io);
  if (line.given.includes('files') || line.given.includes('sparkConf'))
    throw fault('USAGE', { problem: '--files and --spark-conf apply only with --spark' });
  if (line.flags.json && !line.flags.dryRun)
    throw fault('USAGE', { problem: '--json applies only with --dry-run' });
  try {
    return await runJob(line, io);
  } catch (error) {
    const hasJobFile = !line.positional && line.words[0] !== 'sql' && !isScript(line.words[1]);
    if (hasJobFile || !isFault(error, 'DESTINATION_EXISTS')) throw error;
    throw new Fault('DESTINATION_OCCUPIED', error.parameters, error);
  }
}

/** Whether `file` is a job whose input and output the command line gives. */
export function isScript(file: string): boolean {
  return file.endsWith('.py') || isQuery(file);
}

async function runJob(line: CommandLine, io: Io): Promise<ExitCode> {
  if (!line.flags.dryRun) return withJob(line, io, (spec) => runSpec(spec, line, io));
  if (wantsHosts(line, io)) {
    const problem = '--dry-run would have to start nodes on the hosts; pass --cluster instead';
    throw fault('USAGE', { problem });
  }
  return printDryRun(line, io, await withJob(line, io, (spec) => previewRun(spec, line, io)));
}

/** Calls `use` with the job of `line`, under the name that it has. */
export async function withJob<T>(
  line: CommandLine,
  io: Io,
  use: (spec: JobSpec) => Promise<T>,
): Promise<T> {
  const { name, strict } = line.flags;
  const own = {
    ...(await readSpec(line, io)),
    ...(strict && { strict }),
    ...freshnessOf(line.flags),
  };
  if (name !== undefined) return use(withName(own, name));
  return use(own).catch((error: unknown) => {
    // `rainstorm sql` derives another name from other types.
    if (!isFault(error, 'JOB_UNDER_OTHER_NAME')) throw error;
    return use(withName(own, String(error.parameters.name)));
  });
}

async function runSpec(spec: JobSpec, line: CommandLine, io: Io): Promise<ExitCode> {
  const { source = [] } = line.flags;
  const run = { spec: withSourcePaths(spec, source, null), io, flags: line.flags };
  if (wantsHosts(line, io)) {
    return runInCluster({ ...run, target: await clusterOnHosts(line, io, programOf(line)) });
  }
  const target = targetOf(line, io);
  if (target.kind === 'cluster') return runInCluster({ ...run, target });
  const forCluster = (['detach', 'print'] as const).find((flag) => line.given.includes(flag));
  if (forCluster !== undefined) {
    const owner = await ownerOf(target.dir);
    if (owner !== null) return runInCluster({ ...run, target: owner });
    throw fault('USAGE', {
      problem: `--${forCluster} only applies to cluster jobs; pass --cluster, or the --data directory of a cluster node`,
    });
  }
  return runHere({ ...run, spec: withSourcePaths(spec, source, io.cwd) }, target.dir);
}

/** Runs the job here, and after an unfinished run that was to read only new files one for those that came since. */
async function runHere(run: Omit<ClusterRun, 'target'>, dir: string): Promise<ExitCode> {
  const { spec, io, flags } = run;
  const first = new LocalRun(spec, io, flags);
  const code = await runLocally(run, dir, first);
  if (code !== 0 || !first.leavesNewFiles) return code;
  return runLocally(run, dir, new LocalRun(spec, io, flags));
}

/** Takes dead letters of a job with `spec` in again, and follows the job to its end. */
export async function retry(
  { line, io, spec }: { readonly line: CommandLine; readonly io: Io; readonly spec: JobSpec },
  wanted: Retry,
): Promise<ExitCode> {
  const run = { spec, io, flags: line.flags, retry: wanted };
  const target = targetOf(line, io);
  if (target.kind === 'cluster') return runInCluster({ ...run, target });
  return runLocally(run, target.dir, new LocalRun(spec, io, line.flags, wanted));
}

/** Runs the job in this process, unless a cluster node owns `dir`. */
async function runLocally(
  run: Omit<ClusterRun, 'target'>,
  dir: string,
  local: LocalRun,
): Promise<ExitCode> {
  const { spec, io, flags } = run;
  try {
    const place = await openRun({
      ...nodeOptions(flags),
      data: dir,
      clock: io.clock,
      expected: spec,
    });
    if ('addresses' in place) return await runInCluster({ ...run, target: place });
    return await closingAfter(
      () => place.close(),
      () => local.follow(place),
    );
  } finally {
    local.end();
  }
}

/** True for --hosts, and for RAINSTORM_HOSTS unless the line has another target. */
function wantsHosts({ flags, given }: CommandLine, io: Io): boolean {
  const elsewhere = given.includes('cluster') || given.includes('data');
  if (flags.hosts !== undefined && elsewhere) {
    throw fault('USAGE', {
      problem: '--hosts, --cluster and --data cannot be combined; pass only one of them',
    });
  }
  return !elsewhere && givenHosts(flags, io) !== null;
}

/** The file to deploy; the positional form names it first. */
function programOf({ positional, words, flags }: CommandLine): string | undefined {
  return flags.bin ?? (positional ? words[0] : undefined);
}

/** The job that `line` names. */
export async function readSpec(line: CommandLine, io: Io): Promise<JobSpec> {
  for (const word of [...line.words, line.flags.to ?? '']) refusePassword(word);
  return tagConnectors(withSettings(await writtenSpec(line, io), settingsOf(line.flags)));
}

async function writtenSpec(line: CommandLine, io: Io): Promise<JobSpec> {
  if (line.positional) {
    const isBundled = (run: string): boolean => !existsSync(resolve(io.cwd, run));
    const { spec } = parsePositional(line.words, io.cwd, isBundled);
    const [{ file }] = sinkSpecs(spec);
    const kind = foreignFormat(file); // this form has no way to choose a format
    if (kind !== null) {
      await write(io.stderr, `warning: ${file} will contain plain text, not ${kind}\n`);
    }
    return spec;
  }
  const [, job, ...data] = line.words;
  const { to, format, columns, types, spreadsheet, tasks, follow } = line.flags;
  if (line.words[0] === 'sql' || isQuery(job)) return writtenQuery(line, io);
  const forQuery = (['key', 'changes'] as const).find((name) => line.given.includes(name));
  if (forQuery !== undefined)
    throw fault('USAGE', { problem: `--${forQuery} can only be used with a SQL query` });
  if (line.given.includes('emit') || line.flags.followed !== undefined) {
    const [option, keyword] = line.flags.followed
      ? ['--follow=TABLES', 'follow']
      : ['--emit', 'emit'];
    const problem = `${option} can only be used with a SQL query; in Python, pass ${keyword}= to sql()`;
    throw fault('USAGE', { problem });
  }
  if (line.given.includes('timeZone')) {
    const problem =
      '--time-zone can only be used with a SQL query; in Python, pass time_zone= to sql()';
    throw fault('USAGE', { problem });
  }
  if (job.endsWith('.py')) {
    const spec = streamJob({
      script: job,
      data,
      to,
      format,
      columns,
      types,
      spreadsheet,
      tasks,
      follow,
      cwd: io.cwd,
    });
    return warnOfName(spec, line, io);
  }
  if (DATA_FILE.test(job)) {
    const problem = `${job} is a data file; name the Python file first: rainstorm run JOB.py ${job}`;
    throw fault('USAGE', { problem });
  }
  const option = (
    ['to', 'format', 'columns', 'types', 'spreadsheet', 'tasks', 'follow'] as const
  ).find((name) => line.given.includes(name));
  if (data.length > 0 || option !== undefined) {
    if (!existsSync(resolve(io.cwd, job))) throw fault('USAGE', { problem: noFile(job, io.cwd) });
    const given = option === undefined ? data[0] : `--${option}`;
    throw fault('USAGE', {
      problem: `${given} can only be used with a Python file, not with a job file`,
    });
  }
  const path = resolve(io.cwd, job);
  const text = await readFile(path, 'utf8').catch((error: unknown) => {
    throw fault('JOB_FILE_UNREADABLE', { path: job, reason: reasonOf(error) }, error);
  });
  return parseJobFile(text, job, dirname(path), (script) => existsSync(script) && isStream(script));
}

function writtenQuery(line: CommandLine, io: Io): Promise<JobSpec> {
  const [command, word, ...data] = line.words;
  const isThere = isQuery(word) && existsSync(resolve(io.cwd, word));
  const isFile = command !== 'sql' || isThere || /^\S+\.sql$/.test(word);
  if (isFile && !isThere) throw fault('USAGE', { problem: noFile(word, io.cwd) });
  const query = isFile ? { file: word } : { text: word };
  return warnOfName(queryJob({ query, data, flags: line.flags, cwd: io.cwd }), line, io);
}

async function warnOfName(spec: JobSpec, { flags }: CommandLine, io: Io): Promise<JobSpec> {
  const warning = flags.format === undefined ? outputNameWarning(spec) : null;
  if (warning !== null) await write(io.stderr, `${warning}\n`);
  return spec;
}

/** Says that there is no file `path`, and suggests one that lies there. */
function noFile(path: string, cwd: string): string {
  const folder = dirname(path);
  const beside = existsSync(resolve(cwd, folder)) ? readdirSync(resolve(cwd, folder)) : [];
  const near = suggest(basename(path), beside);
  return `there is no file ${path}${near === null ? '' : ` (did you mean ${join(folder, near)}?)`}`;
}

function nodeOptions(flags: Flags): Pick<NodeOptions, 'transport' | 'sync' | 'threads'> {
  const { transport, sync, threads } = flags;
  if (transport !== 'in-process' && transport !== 'tcp') {
    throw fault('USAGE', { problem: `--transport must be in-process or tcp, not ${transport}` });
  }
  if (sync !== 'always' && sync !== 'group' && sync !== 'os') {
    throw fault('USAGE', { problem: `--sync must be always, group or os, not ${sync}` });
  }
  return { transport, sync, threads };
}
