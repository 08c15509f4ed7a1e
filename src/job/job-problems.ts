/**
 * Turns the schema's complaints about a job file into messages: which key is wrong, what is allowed, what was found
 * and, if possible, what was meant. It works with key paths such as `stages[1].type`; `job-file.ts` adds line numbers.
 */
import * as z from 'zod';
import { parseDuration } from './duration.ts';
import { jobFileSchema, RESERVED_STAGE_NAMES } from './job-schema.ts';
import { locationProblem } from './location.ts';
import { suggest } from './suggest.ts';

export type KeyPath = readonly PropertyKey[];

/** One mistake in a job. `unknownKey` is set when the mistake is the key, not its value. */
export interface Problem {
  readonly path: KeyPath;
  readonly says: string;
  readonly unknownKey?: string;
}

const PROTOCOLS_LATER = ['native', 'storm'];

/** Formats a path as in `stages[1].type`. */
export function formatKeyPath(path: KeyPath): string {
  let text = '';
  for (const part of path) {
    if (typeof part === 'number') text += `[${part}]`;
    else if (/^[\w.-]+$/.test(String(part)))
      text += text === '' ? String(part) : `.${String(part)}`;
    else text += `[${JSON.stringify(String(part))}]`;
  }
  return text === '' ? 'the job' : text;
}

/** How the plain value at a path is written, where that is known: `1.10` for the number 1.1. */
export type TextOf = (path: KeyPath) => string | null;

/** The mistakes that `jobFileSchema` finds in `value`, in the order of their keys. */
export function schemaProblems(
  value: unknown,
  issues: readonly z.core.$ZodIssue[],
  textOf: TextOf,
): Problem[] {
  const seen = new Set<string>();
  return issues
    .flatMap((issue) => problemsOf(value, issue, textOf))
    .filter((problem) => {
      const key = formatKeyPath([...problem.path, problem.unknownKey ?? '']);
      if (seen.has(key)) return false;
      seen.add(key);
      return true;
    });
}

function problemsOf(value: unknown, issue: z.core.$ZodIssue, textOf: TextOf): Problem[] {
  const path = issue.path;
  if (issue.code === 'unrecognized_keys') {
    return issue.keys.map((key) => ({ path, says: unknownKeySays(path, key), unknownKey: key }));
  }
  if (issue.code === 'invalid_key') return [invalidKey(path)];
  return [{ path, says: valueSays(path, valueAt(value, path), textOf(path)) }];
}

function invalidKey(path: KeyPath): Problem {
  const key = String(path.at(-1));
  const says = `${formatKeyPath(path)} is not a valid variable name; use letters, digits and underscores, and do not start with a digit`;
  return { path: path.slice(0, -1), says, unknownKey: key };
}

function unknownKeySays(path: KeyPath, key: string): string {
  if (key === '<<') return 'merge keys (<<) are not supported; write the keys out';
  if (key === 'from' && path[0] === 'sink') {
    return 'sink.from is not a known key, because `sink` reads the last stage; use `sinks`, such as sinks: [{ name: out, from: STAGE, file: FILE }]';
  }
  const schema = schemaAt(path);
  const known = schema instanceof z.ZodObject ? Object.keys(schema.shape) : [];
  const meant = suggest(key, known);
  const guess = meant === null ? '' : `; did you mean '${meant}'?`;
  return `${formatKeyPath([...path, key])} is not a known key${guess} (valid keys: ${known.join(', ')})`;
}

function valueSays(path: KeyPath, value: unknown, written: string | null): string {
  const key = formatKeyPath(path);
  const allowed = allowedAt(path);
  if (value === undefined) return `${key} is missing; it must be ${allowed}`;
  return `${key} must be ${allowed}, got ${describe(value, written)}${hint(path, value, written)}`;
}

/** What may help a person who wrote `value` at `path`. */
function hint(path: KeyPath, value: unknown, written: string | null): string {
  const schema = schemaAt(path);
  const last = path.at(-1);
  if (last === 'protocol' && PROTOCOLS_LATER.includes(String(value))) {
    return `; the ${value} protocol is not supported by this version; use lines or remove the key`;
  }
  if (last === 'deadline' && typeof value === 'number') return '; add a unit, such as 30s';
  if (schema instanceof z.ZodString && (typeof value === 'number' || typeof value === 'boolean')) {
    return `; put it in quotes: '${written ?? value}'`;
  }
  if (typeof value !== 'string') return '';
  const unquotable = schema instanceof z.ZodNumber || schema instanceof z.ZodBoolean;
  if (unquotable && /^(true|false|[\d.]+)$/.test(value)) return '; write it without quotes';
  if (schema instanceof z.ZodEnum) {
    const meant = suggest(value, schema.options.map(String));
    return meant === null ? '' : `; did you mean '${meant}'?`;
  }
  return reasonHint(last, value);
}

function reasonHint(key: PropertyKey | undefined, value: string): string {
  if (key === 'file') return `: ${locationProblem(value)}`;
  if (key === 'name' && RESERVED_STAGE_NAMES.includes(value)) return ', which is reserved';
  if (key === 'deadline' && parseDuration(value) === null)
    return '; use a number and a unit, such as 10s';
  return '';
}

/** `value` in a few words; `written`: how a number or a boolean stands in the text. */
export function describe(value: unknown, written: string | null = null): string {
  if (value === null) return 'nothing';
  if (Array.isArray(value))
    return value.length === 0 ? 'an empty list' : `a list of length ${value.length}`;
  if (typeof value === 'object') return 'a map';
  if (typeof value !== 'string') return `the ${typeof value} ${written ?? String(value)}`;
  if (value === '') return 'an empty string';
  const visible = JSON.stringify(value).slice(1, -1).replaceAll('\\"', '"');
  return `'${visible.length > 60 ? `${visible.slice(0, 57)}...` : visible}'`;
}

/** What is allowed at `path`: the description of the innermost described field there. */
function allowedAt(path: KeyPath): string {
  for (let length = path.length; length >= 0; length--) {
    const description = describedAt(path.slice(0, length));
    if (description === undefined) continue;
    return length === path.length ? description : `an entry of ${description}`;
  }
  return 'a job';
}

function describedAt(path: KeyPath): string | undefined {
  let schema: unknown = jobFileSchema;
  for (const part of path) schema = inner(bare(schema), part);
  return schema instanceof z.ZodType ? schema.meta()?.description : undefined;
}

/** The schema at `path` without defaults and optional marks, or null. */
function schemaAt(path: KeyPath): unknown {
  let schema: unknown = jobFileSchema;
  for (const part of path) schema = inner(bare(schema), part);
  return bare(schema);
}

function bare(schema: unknown): unknown {
  if (schema instanceof z.ZodDefault || schema instanceof z.ZodOptional)
    return bare(schema.unwrap());
  return schema;
}

function inner(schema: unknown, part: PropertyKey): unknown {
  if (schema instanceof z.ZodObject) return schema.shape[String(part)];
  if (schema instanceof z.ZodArray) return schema.element;
  if (schema instanceof z.ZodRecord) return schema.valueType;
  return null;
}

/** The value at `path` inside `value`, or undefined. */
export function valueAt(value: unknown, path: KeyPath): unknown {
  let at = value;
  for (const part of path) {
    if (at === null || typeof at !== 'object' || !Object.hasOwn(at, part)) return undefined;
    at = Reflect.get(at, part);
  }
  return at;
}

/** The list at `key` of `job`; empty if something else is there. */
export function listAt(job: unknown, key: string): readonly unknown[] {
  const list = valueAt(job, [key]);
  return Array.isArray(list) ? list : [];
}
