/**
 * Decides which nodes can run a job while a cluster has several releases. A *feature* is a string that names a
 * capability. A task runs only on a node that supports every feature that its job uses.
 *
 * F1. Every field of the stored spec is a feature, named by its path (`sink.keep`), and so is every
 *     value of an enum (`sink.keep=last`). They are derived from the schema, so a new field or value
 *     needs no entry here. Make a new field optional or give it a default in `STORED`: then only the
 *     jobs that set it need an upgraded node.
 * F2. Anything else that a node without it would get wrong, such as a new meaning of a free-form value,
 *     needs a row in `BEHAVIOURS`.
 * F3. A control-log command, stored format or request that other nodes must understand needs a row
 *     in `CLUSTER_FEATURES`. Call `Leader.requireFeature` before its first use.
 * F4. Names are exchanged between releases and never change. Once all versions that may share a cluster have a
 *     feature, delete its row, and move its name to `upgrade/advertised-features.ts`.
 */
import * as z from 'zod';
import { CONVERTED_FIELDS } from '../upgrade/job/stored-spec.ts';
import { traitsOf } from './endpoint-traits.ts';
import type { JobSpec } from './job-spec.ts';
import { storedFields } from './spec-defaults.ts';
import { jobSpecSchema } from './stored-schema.ts';

/** The runs of a scheduled load are numbered, and record their tables and variables. A new job uses this only if every node supports it. */
export const LOAD_FEATURE = 'load.run';

/** Features that may be used only when every node of the cluster supports them (F3). */
const CLUSTER_FEATURES = ['kept-jobs'] as const;

export type ClusterFeature = (typeof CLUSTER_FEATURES)[number];

/** The version of the Python package that is embedded in this release. */
const PYTHON_API = 8;

/** Features that the schema does not show (F2), each with the jobs that use it. */
const BEHAVIOURS: Readonly<Record<string, (spec: JobSpec) => boolean>> = {
  'file-tables': ({ sources }) => sources.some(({ file }) => /^files[:+]/.test(file)),
  'over-256-tables': ({ sources, sinks = [] }) => Math.max(sources.length, sinks.length) > 256,
  'plugin-groups': ({ sources }) =>
    sources.some(({ connector, readBy }) => connector?.plugin && readBy !== undefined),
  'read-output': ({ sources }) =>
    sources.some(({ connector }) => connector?.options.readOutput !== undefined),
  'tombstone-deletes': ({ sources }) =>
    sources.some(
      (source) =>
        traitsOf(source).changes === 'tombstones' &&
        source.connector?.options.deletes !== undefined,
    ),
};

let supported: ReadonlySet<string> | null = null;

/** Every feature of this release. */
export function supportedFeatures(): ReadonlySet<string> {
  supported ??= new Set([
    ...schemaFeatures(z.toJSONSchema(jobSpecSchema, { io: 'input' }), ''),
    ...Object.keys(BEHAVIOURS),
    ...CLUSTER_FEATURES,
    ...CONVERTED_FIELDS,
  ]);
  return supported;
}

/** The features that `spec` uses. */
export function usedFeatures(spec: JobSpec): string[] {
  const fields = valueFeatures(storedFields(spec), '').filter((name) =>
    supportedFeatures().has(name),
  );
  const behaviours = Object.keys(BEHAVIOURS).filter((name) => BEHAVIOURS[name](spec));
  return [...new Set([...fields, ...behaviours])];
}

/**
 * The features of `needed` that `offered` lacks. If `sink.keep` is missing, `sink.keep=last` is not listed
 * too.
 */
export function missingFeatures(needed: Iterable<string>, offered: readonly string[]): string[] {
  const missing = [...needed].filter((name) => !offered.includes(name));
  const isPartOf = (name: string, field: string): boolean =>
    name.startsWith(`${field}.`) || name.startsWith(`${field}=`);
  return missing.filter((name) => !missing.some((field) => isPartOf(name, field)));
}

/**
 * Ties a job with Python streams to the Python package of this release. Each node runs the package
 * that is embedded in its own executable, and releases differ in state, values and hashing.
 */
export function withPythonApi(spec: JobSpec): JobSpec {
  const hasStream = spec.stages.some(({ protocol }) => protocol === 'batch');
  return hasStream ? { ...spec, pythonApi: PYTHON_API } : spec;
}

/** The names of all fields and enum values that a schema allows below `path` (F1). */
function schemaFeatures(schema: z.core.JSONSchema._JSONSchema, path: string): string[] {
  if (typeof schema === 'boolean') return [];
  const values = schema.enum ?? (schema.const === undefined ? [] : [schema.const]);
  const inner = [schema.anyOf, schema.oneOf, schema.allOf, schema.prefixItems, schema.items].flat();
  const features = values.map((value) => `${path}=${value}`);
  for (const subschema of inner) {
    if (subschema !== undefined) features.push(...schemaFeatures(subschema, path));
  }
  for (const [key, field] of Object.entries(schema.properties ?? {})) {
    const name = fieldPath(path, key);
    features.push(name, ...schemaFeatures(field, name));
  }
  return features;
}

/** The names of all fields and values in `value`. The caller keeps those that are features. */
function valueFeatures(value: unknown, path: string): string[] {
  if (Array.isArray(value)) return value.flatMap((item) => valueFeatures(item, path));
  if (typeof value !== 'object' || value === null) return [`${path}=${value}`];
  return Object.entries(value).flatMap(([key, field]) => {
    if (field === undefined) return [];
    const name = fieldPath(path, key);
    return [name, ...valueFeatures(field, name)];
  });
}

function fieldPath(parent: string, key: string): string {
  return parent === '' ? key : `${parent}.${key}`;
}
