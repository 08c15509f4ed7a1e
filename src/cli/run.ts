/**
 * `rainstorm run`: decides where a job runs, and follows it to its end.
 *
 * It runs on Spark with `--spark`, on nodes that are started over SSH with `--hosts`, on a cluster
 * if one is named or owns the data directory, and otherwise in this process. `read-spec.ts` turns
 * the command line into the job.
 */

import { closingAfter, Fault, fault, isFault } from '../core/index.ts';
import { type JobSpec, withName } from '../job/index.ts';
import { type NodeOptions, openRun, ownerOf } from '../node/index.ts';
import { runInCluster } from './cluster-run.ts';
import type { ClusterRun } from './cluster-submit.ts';
import type { ExitCode } from './command.ts';
import type { CommandLine } from './command-line.ts';
import { targetOf } from './commands/reach.ts';
import { printDryRun } from './dry-run.ts';
import type { Io } from './io.ts';
import { freshnessOf, gapChoiceOf } from './job-settings.ts';
import { LocalRun } from './local-run.ts';
import type { Flags } from './options.ts';
import { withOutputFolder } from './output-folder.ts';
import { previewRun } from './preview-run.ts';
import { clusterOnHosts, givenHosts } from './provisioning.ts';
import { isScript, readSpec } from './read-spec.ts';
import type { Retry } from './retried.ts';
import { withSourcePaths } from './source-paths.ts';

/** Runs the job of `line`: a job file, a Python file or the positional form. */
export async function run(line: CommandLine, io: Io): Promise<ExitCode> {
  if (line.flags.spark !== undefined) return (await import('./spark-run.ts')).runOnSpark(line, io);
  if (line.given.includes('files') || line.given.includes('sparkConf'))
    throw fault('USAGE', { problem: '--files and --spark-conf apply only with --spark' });
  if (line.flags.json && !line.flags.dryRun)
    throw fault('USAGE', {
      problem: '--json applies only with --dry-run; use --format json for results',
    });
  try {
    return await runJob(line, io);
  } catch (error) {
    // The advice for an existing output depends on whether there is a job file to edit.
    const isInline = line.positional || ['sql', 'mirror'].includes(line.words[0]);
    const hasJobFile = !isInline && !isScript(line.words[1]);
    if (hasJobFile || !isFault(error, 'DESTINATION_EXISTS')) throw error;
    throw new Fault('DESTINATION_OCCUPIED', error.parameters, error);
  }
}

async function runJob(line: CommandLine, io: Io): Promise<ExitCode> {
  if (!line.flags.dryRun) return withJob(line, io, (spec) => runSpec(spec, line, io));
  if (wantsHosts(line, io)) {
    const problem = '--dry-run would have to start nodes on the hosts; pass --cluster instead';
    throw fault('USAGE', { problem });
  }
  return printDryRun(line, io, await withJob(line, io, (spec) => previewRun(spec, line, io)));
}

/** Calls `use` with the job of `line`, and again if that job turns out to exist under another name. */
export async function withJob<T>(
  line: CommandLine,
  io: Io,
  use: (spec: JobSpec) => Promise<T>,
): Promise<T> {
  const { name, strict, maxDeadLetters, dryRun } = line.flags;
  const own = {
    ...(await readSpec(line, io)),
    ...(strict && { strict }),
    ...(maxDeadLetters !== undefined && { maxDeadLetters }),
    ...freshnessOf(line.flags),
    ...gapChoiceOf(line.flags),
  };
  const isPreview = dryRun || line.words[0] === 'plan';
  return withOutputFolder({ ...line.flags, cwd: io.cwd, isPreview }, async () => {
    if (name !== undefined) return use(withName(own, name));
    return use(own).catch((error: unknown) => {
      // `rainstorm sql` derives the name from its options, so a change of --types changes it.
      if (!isFault(error, 'JOB_UNDER_OTHER_NAME')) throw error;
      return use(withName(own, String(error.parameters.name)));
    });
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
    const local =
      forCluster === 'detach'
        ? '; to run a local job in the background, end the command with &'
        : '';
    throw fault('USAGE', {
      problem: `--${forCluster} only applies to cluster jobs; pass --cluster, or the --data directory of a cluster node${local}`,
    });
  }
  return runHere({ ...run, spec: withSourcePaths(spec, source, io.cwd) }, target.dir);
}

/** Runs the job here. If that only completed an earlier run, runs it again for the input added since. */
async function runHere(run: Omit<ClusterRun, 'target'>, dir: string): Promise<ExitCode> {
  const { spec, io, flags } = run;
  const first = new LocalRun(spec, io, flags);
  const code = await runLocally(run, dir, first);
  if (code !== 0 || !first.leavesNewInput) return code;
  return runLocally(run, dir, new LocalRun(spec, io, flags));
}

/** Reprocesses dead letters of the job with `spec`, and follows the job to its end. */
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
