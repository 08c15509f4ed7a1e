/** The arguments, variables and schema that a command line gives to a job. */
import * as z from 'zod';
import { fault } from '../core/index.ts';
import { REFRESH_MODES } from './followed-views.ts';
import type { JobSpec } from './job-spec.ts';
import { isQuery, isQueryJob } from './query-stage.ts';
import { type StageSchema, stageSchema } from './schema-file.ts';

/** Set in the `env` of a Python stage that does not get the names of its inputs in place of arguments. */
export const NO_ARGUMENTS_VARIABLE = 'RAINSTORM_NO_ARGS';

export const variableNames = z.array(z.string().regex(/^[A-Za-z_]\w*$/)).max(64);

export const jobSettingsSchema = z.strictObject({
  args: z.array(z.string()).optional(),
  env: z.record(z.string(), z.string()).optional(),
  envFrom: variableNames.optional(),
  /** Null removes a parameter. */
  params: z.record(z.string(), z.string().nullable()).optional(),
  refresh: z.enum(REFRESH_MODES).optional(),
  schema: stageSchema.optional(),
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
  const stages = withQueryOptions(spec.stages, settings).map((stage) => {
    if (stage.protocol === 'none') return stage;
    const replaced = args === undefined ? envFrom : [...envFrom, NO_ARGUMENTS_VARIABLE];
    const kept = Object.entries(stage.env).filter(([name]) => !replaced.includes(name));
    return { ...stage, args: args ?? stage.args, env: { ...Object.fromEntries(kept), ...env } };
  });
  const { envFrom: before = [], ...rest } = spec;
  const names = [...new Set([...before, ...envFrom])].filter((name) => !Object.hasOwn(env, name));
  const changed = { ...rest, stages, ...(names.length > 0 && { envFrom: names.sort() }) };
  return withSchema(changed, settings.schema);
}

/** Gives a job, as the user wrote it, this schema in place of any other. @throws USAGE */
export function withSchema(spec: JobSpec, schema: StageSchema | undefined): JobSpec {
  if (schema === undefined) return spec;
  if (spec.stages.length > 1) {
    const problem =
      'a schema file needs a job with one query or Python file; in a job file, set the options of each source';
    throw fault('USAGE', { problem });
  }
  return { ...spec, stages: [{ ...spec.stages[0], schema }] };
}

export function draftsSchema({ stages }: JobSpec): boolean {
  return stages.some(({ schema }) => schema === 'draft');
}

/** Sets `params` and `refresh` in the first argument of each query. */
function withQueryOptions(stages: JobSpec['stages'], settings: JobSettings): JobSpec['stages'] {
  if (settings.params === undefined && settings.refresh === undefined) return stages;
  if (!stages.some(({ run }) => isQuery(run))) {
    const [option, keyword] = settings.params ? ['param', 'params'] : ['refresh', 'refresh'];
    const problem = `--${option} can only be used with a SQL query; in Python, pass ${keyword}= to sql()`;
    throw fault('USAGE', { problem });
  }
  return stages.map((stage) => {
    if (!isQuery(stage.run)) return stage;
    const [options = '{}', ...rest] = stage.args;
    return { ...stage, args: [changedOptions(options, settings), ...rest] };
  });
}

/** Spells the options as a command line does, in its order and without defaults, so that it resumes the job. */
function changedOptions(options: string, settings: JobSettings): string {
  const { params: oldParams, refresh: oldRefresh, ...others } = JSON.parse(options);
  const params = Object.entries({ ...oldParams, ...settings.params }).filter(
    ([, value]) => value !== null,
  );
  const refresh = settings.refresh ?? oldRefresh;
  return JSON.stringify({
    ...others,
    ...(params.length > 0 && { params: Object.fromEntries(params.sort()) }),
    ...(refresh !== 'auto' && { refresh }),
  });
}
