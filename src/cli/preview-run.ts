/** Asks the data directory or the cluster what a `run` would do. */
import { existsSync, rmSync } from 'node:fs';
import { mkdtemp } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { DryRun, Submitted } from '../api/index.ts';
import { assert, closingAfter } from '../core/index.ts';
import { clusterSpec, type JobSpec } from '../job/index.ts';
import { openRun } from '../node/index.ts';
import { type ClusterRun, submitJob } from './cluster-submit.ts';
import type { CommandLine } from './command-line.ts';
import { targetOf } from './commands/reach.ts';
import type { Io } from './io.ts';
import { copyNames, LocalCopy, withCopiedSink } from './local-copy.ts';
import { LocalRun } from './local-run.ts';
import { withSourcePaths } from './source-paths.ts';
import { reachWithNotices } from './wait-notices.ts';

type Run = Omit<ClusterRun, 'target'>;

export async function previewRun(spec: JobSpec, line: CommandLine, io: Io): Promise<DryRun> {
  const { source = [] } = line.flags;
  const flags = { ...line.flags, dryRun: true };
  const run = { spec: withSourcePaths(spec, source, null), io, flags };
  const target = targetOf(line, io);
  const submitted =
    target.kind === 'cluster'
      ? await askCluster({ ...run, target })
      : await askDirectory({ ...run, spec: withSourcePaths(spec, source, io.cwd) }, target.dir);
  assert(submitted.kind === 'planned', 'a dry run is answered with a plan');
  return submitted.dryRun;
}

/** A dry run creates no data directory, so it uses a temporary one if there is none yet. */
async function askDirectory(run: Run, dir: string): Promise<Submitted> {
  const { spec, io, flags } = run;
  const temporary = existsSync(dir) ? null : await mkdtemp(join(tmpdir(), 'rainstorm-dry-run-'));
  const local = new LocalRun(spec, io, flags);
  try {
    const place = await openRun({ data: temporary ?? dir, clock: io.clock, expected: spec });
    if ('addresses' in place) return await askCluster({ ...run, target: place });
    return await closingAfter(
      () => place.close(),
      () => local.submit(place),
    );
  } finally {
    local.end();
    // Synchronous, because this process adds a file to the folder when a killed operator exits.
    if (temporary !== null) rmSync(temporary, { recursive: true, force: true });
  }
}

async function askCluster(run: ClusterRun): Promise<Submitted> {
  const { io, flags } = run;
  const names = copyNames(run.spec, flags);
  const spec = clusterSpec(withCopiedSink(run.spec, names));
  const reached = await reachWithNotices(run.target, io);
  try {
    // The client itself refuses to overwrite its local copy of the results.
    const copy = names && new LocalCopy({ ...names, io, fetch: '' });
    await copy?.prepare(reached.service, flags.overwrite);
    return await submitJob(reached, spec, run);
  } finally {
    reached.close();
  }
}
