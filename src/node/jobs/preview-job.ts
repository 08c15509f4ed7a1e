/** Resolves the stages of a job without a data directory, for `rainstorm plan`. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type Clock, silentLog } from '../../core/index.ts';
import type { JobSpec } from '../../job/index.ts';
import { bundledOperators, type OperatorCommand } from '../../operator/index.ts';
import { dataDir } from '../data-dir.ts';
import { OperatorCommands, pythonEnvironments } from './operators.ts';
import { type ResolvedJob, resolveStages } from './resolve-job.ts';

const ID = 'preview';

/** Python streams are imported to describe themselves; no source or sink is opened. */
export async function previewJob(spec: JobSpec, clock: Clock): Promise<ResolvedJob> {
  const dir = dataDir(await mkdtemp(join(tmpdir(), 'rainstorm-plan-')));
  const environments = pythonEnvironments({ dir, clock, log: silentLog, vm: 'this machine' });
  const operators = new OperatorCommands(bundledOperators(dir.operators), environments);
  try {
    const commands: OperatorCommand[] = [];
    for (const i of spec.stages.keys()) commands.push(await operators.of({ id: ID, spec }, i + 1));
    return await resolveStages(spec, commands, clock);
  } finally {
    await operators.forget(ID);
    await rm(dir.root, { recursive: true, force: true });
  }
}
