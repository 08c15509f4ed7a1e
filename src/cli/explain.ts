/**
 * Decides where `rainstorm plan` plans a job: on the cluster, which has its own files and secrets, or here.
 *
 * A plan can be made where the job cannot run, so each place stands in for the other. A cluster that only
 * RAINSTORM_CLUSTER names comes second, because asking it uploads the code and the local input.
 */
import type { ExplainedJob } from '../api/index.ts';
import { guaranteesOf } from '../connectors/index.ts';
import { type Fault, isFault } from '../core/index.ts';
import { clusterSpec, explainPlan, type JobSpec } from '../job/index.ts';
import { previewJob } from '../job-manager/index.ts';
import type { NodeAddresses } from '../node/index.ts';
import { explainOnCluster } from './cluster-submit.ts';
import type { CommandLine } from './command-line.ts';
import { clusterOf, targetOf } from './commands/reach.ts';
import type { Io } from './io.ts';
import { copyNames, withCopiedSink } from './local-copy.ts';
import { withSourcePaths } from './source-paths.ts';
import { reachWithNotices } from './wait-notices.ts';

export function hasImplicitCluster(line: CommandLine, io: Io): boolean {
  return targetOf(line, io).kind === 'cluster' && !line.given.includes('cluster');
}

export async function explain(spec: JobSpec, line: CommandLine, io: Io): Promise<ExplainedJob> {
  const target = await clusterOf(line, io).catch(expectedFault);
  // The dry run that follows reports a data directory that cannot be read.
  if (target === null || isFault(target)) return explainHere(spec, line, io);
  const tryHere = (): Promise<ExplainedJob | Fault> =>
    explainHere(spec, line, io).catch(expectedFault);
  let local = hasImplicitCluster(line, io) ? await tryHere() : null;
  if (local !== null && !isFault(local))
    return withoutCluster(local, 'pass --cluster to see how the cluster would divide the work');
  const remote = await explainThere(target, spec, line, io).catch(expectedFault);
  if (!isFault(remote)) return remote;
  local ??= await tryHere();
  if (isFault(local)) {
    // A cluster that has not judged the job must not hide a mistake in it.
    const lacksInput = local.code === 'SOURCE_MISSING' || local.code === 'SOURCE_NO_MATCH';
    throw remote.domain === 'user' || lacksInput ? remote : local;
  }
  return withoutCluster(local, remote.message);
}

function withoutCluster(local: ExplainedJob, detail: string): ExplainedJob {
  const note = `this plan was made without the cluster: ${detail}`;
  return { ...local, notes: [...local.notes, note] };
}

/** Rethrows a bug. */
function expectedFault(error: unknown): Fault {
  if (isFault(error) && error.domain !== 'internal') return error;
  throw error;
}

async function explainHere(own: JobSpec, { flags }: CommandLine, io: Io): Promise<ExplainedJob> {
  const written = withSourcePaths(own, flags.source ?? [], io.cwd);
  const { spec, notes, schema } = await previewJob(written, io.clock, () =>
    io.stdin.isTTY ? null : io.stdin,
  );
  return { plan: explainPlan(spec, guaranteesOf(spec)), notes, ...(schema && { schema }) };
}

async function explainThere(
  target: NodeAddresses,
  own: JobSpec,
  { flags }: CommandLine,
  io: Io,
): Promise<ExplainedJob> {
  const written = withSourcePaths(own, flags.source ?? [], null);
  const spec = clusterSpec(withCopiedSink(written, copyNames(written, flags)));
  const reached = await reachWithNotices(target, io);
  try {
    return await explainOnCluster(reached.service, spec, { target, spec: written, io, flags });
  } finally {
    reached.close();
  }
}
