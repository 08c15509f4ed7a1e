/** Resolves the stages of a job without a data directory, for `rainstorm plan`. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { listFiles, locate } from '../../connectors/index.ts';
import { type Clock, closingAfter, isFault, silentLog } from '../../core/index.ts';
import { type FileSystem, LocalFileSystem } from '../../hydfs/index.ts';
import type { JobSpec } from '../../job/index.ts';
import { bundledOperators, type OperatorCommand } from '../../operator/index.ts';
import { nodeDisk } from '../../storage/index.ts';
import { dataDir } from '../data-dir.ts';
import { OperatorCommands, pythonEnvironments } from './operators.ts';
import { type ResolvedJob, resolveStages } from './resolve-job.ts';
import { isShort } from './resolve-order.ts';
import { describeJob } from './streams/describe-job.ts';
import type { InputFacts } from './streams/plan-streams.ts';

const ID = 'preview';

/** Python streams are imported to describe themselves; no source is read and no sink is opened. */
export async function previewJob(spec: JobSpec, clock: Clock): Promise<ResolvedJob> {
  const dir = dataDir(await mkdtemp(join(tmpdir(), 'rainstorm-plan-')));
  const environments = pythonEnvironments({ dir, clock, log: silentLog, vm: 'this machine' });
  const operators = new OperatorCommands(bundledOperators(dir.operators), environments);
  try {
    const commands: OperatorCommand[] = [];
    for (const i of spec.stages.keys()) commands.push(await operators.of({ id: ID, spec }, i + 1));
    const job = await describeJob(spec, commands, clock);
    const fs = await LocalFileSystem.open({
      disk: nodeDisk,
      root: dir.hydfs,
      clock,
      log: silentLog,
      sync: 'os',
    });
    const facts = await closingAfter(
      () => fs.close(),
      () => inputFacts(job.spec, fs),
    );
    return await resolveStages(job, facts, clock);
  } finally {
    await operators.forget(ID);
    await rm(dir.root, { recursive: true, force: true });
  }
}

/** Only local files that exist are looked at; a plan may be made before its data is there. */
async function inputFacts(spec: JobSpec, fs: FileSystem): Promise<InputFacts> {
  const unknown = { sources: spec.sources, anyOrder: false };
  if (spec.sources.some(({ file }) => locate(spec, file).kind !== 'local')) return unknown;
  try {
    const sources = spec.sources.map(async (source) => {
      return { ...source, pattern: (await listFiles(spec, source, fs)) !== null };
    });
    return { sources: await Promise.all(sources), anyOrder: await isShort(spec, fs) };
  } catch (error) {
    if (isFault(error, 'SOURCE_MISSING') || isFault(error, 'SOURCE_NO_MATCH')) return unknown;
    throw error;
  }
}
