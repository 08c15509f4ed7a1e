/** The arguments and variables that a command line gives to a job. */
import * as z from 'zod';
import { fault } from '../core/index.ts';
import type { JobSpec } from './job-spec.ts';
import { isQueryJob } from './query-stage.ts';

/** Set in the `env` of a Python stage that does not get the names of its inputs in place of arguments. */
export const NO_ARGUMENTS_VARIABLE = 'RAINSTORM_NO_ARGS';

export const variableNames = z.array(z.string().regex(/^[A-Za-z_]\w*$/)).max(64);

export const jobSettingsSchema = z.strictObject({
  args: z.array(z.string()).optional(),
  env: z.record(z.string(), z.string()).optional(),
  envFrom: variableNames.optional(),
});

export type JobSettings = z.infer<typeof jobSettingsSchema>;

/**
 * A job as the user wrote it, with `args` in place of its arguments, and with these variables in addition to its others.
 * @throws USAGE
 */
export function withSettings(spec: JobSpec, settings: JobSettings | null): JobSpec {
  if (settings === null) return spec;
  const { args, env = {}, envFrom = [] } = settings;
  const operators = spec.stages.filter(({ protocol }) => protocol !== 'none');
  if (args !== undefined && (operators.length > 1 || isQueryJob(spec))) {
    const problem = '--args needs a job with one Python file; in a job file, set `args` in a stage';
    throw fault('USAGE', { problem });
  }
  const stages = spec.stages.map((stage) => {
    if (!operators.includes(stage)) return stage;
    const replaced = args === undefined ? envFrom : [...envFrom, NO_ARGUMENTS_VARIABLE];
    const kept = Object.entries(stage.env).filter(([name]) => !replaced.includes(name));
    return { ...stage, args: args ?? stage.args, env: { ...Object.fromEntries(kept), ...env } };
  });
  const { envFrom: before = [], ...rest } = spec;
  const names = [...new Set([...before, ...envFrom])].filter((name) => !Object.hasOwn(env, name));
  return { ...rest, stages, ...(names.length > 0 && { envFrom: names.sort() }) };
}
