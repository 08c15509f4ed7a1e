/** Options in the query of a URL, and checking options against a schema. */
import * as z from 'zod';
import { formatKeyPath, suggest } from '../../job/index.ts';
import { invalid } from '../external/errors.ts';
import { queryStart } from '../paths/file-pattern.ts';
import { remedyForOption } from './option-remedies.ts';

export type Options = Record<string, unknown>;

/**
 * Takes the options out of the query of `text`. Dotted names nest, and all values are strings.
 * @param isOption whether a top-level name is an option; other parameters stay in the URL
 */
export function splitUrl(
  text: string,
  isOption: (name: string) => boolean,
): { readonly url: string; readonly options: Options } {
  const at = queryStart(text);
  if (at < 0) return { url: text, options: {} };
  const base = text.slice(0, at);
  const options: Options = {};
  const kept: string[] = [];
  for (const parameter of text.slice(at + 1).split('&')) {
    const [name, ...value] = parameter.split('=');
    const path = name.split('.');
    if (!isOption(path[0])) kept.push(parameter);
    else if (value.length === 0) throw invalid({ url: base }, `the option ${name} has no value`);
    else if (!put(options, path, decoded(value.join('=')))) {
      throw invalid({ url: base }, `the option ${name} is given twice; remove one`);
    }
  }
  return { url: kept.length === 0 ? base : `${base}?${kept.join('&')}`, options };
}

/** A plus sign stays, as in a time zone offset; so does a percent sign that starts no escape. */
function decoded(value: string): string {
  return value.replace(/(?:%[0-9a-f]{2})+/gi, (escapes) =>
    Buffer.from(escapes.replaceAll('%', ''), 'hex').toString(),
  );
}

/** False if `path` is taken. */
function put(options: Options, [name, ...rest]: readonly string[], value: string): boolean {
  if (!Object.hasOwn(options, name)) {
    const inner = rest.length === 0 ? value : {};
    Object.defineProperty(options, name, { value: inner, enumerable: true, writable: true });
    if (rest.length === 0) return true;
  }
  const inner = options[name];
  return rest.length > 0 && typeof inner === 'object' && put(inner as Options, rest, value);
}

/**
 * `options` in the form that `schema` accepts: a string that it refuses is tried as JSON, then as a
 * list with commas. Errors never repeat a value, since it may be a secret.
 * @throws CONNECTOR_INVALID
 */
export function checkOptions(url: string, schema: z.ZodType, options: Options): Options {
  const firstIssue = (value: Options): z.core.$ZodIssue | undefined =>
    schema.safeParse(value).error?.issues[0];
  let current = options;
  for (let issue = firstIssue(current); issue !== undefined; issue = firstIssue(current)) {
    const { path } = issue;
    const isSolved = (value: Options): boolean =>
      !schema.safeParse(value).error?.issues.some((other) => startsWith(other.path, path));
    const converted = conversions(current, path).find(isSolved);
    if (converted === undefined) throw invalid({ url }, problemOf(schema, issue));
    current = converted;
  }
  return current;
}

function startsWith(path: readonly PropertyKey[], start: readonly PropertyKey[]): boolean {
  return start.every((key, i) => path[i] === key);
}

/** Copies of `value` in which the strings at or below `path` are read in another way. */
function conversions<T>(value: T, path: readonly PropertyKey[]): T[] {
  const converted = (inner: unknown, at: readonly PropertyKey[], as: Conversion): unknown => {
    if (typeof inner === 'string') return at.length === 0 ? as(inner) : inner;
    if (typeof inner !== 'object' || inner === null || Array.isArray(inner)) return inner;
    const entries = Object.entries(inner).map(([key, field]) => {
      return [key, at.length === 0 || key === at[0] ? converted(field, at.slice(1), as) : field];
    });
    return Object.fromEntries(entries);
  };
  return [asJson, asList].map((as) => converted(value, path, as) as T);
}

type Conversion = (text: string) => unknown;

function asJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return text; // it stays a string
  }
}

function asList(text: string): string[] {
  return text.split(',');
}

function problemOf(schema: z.ZodType, issue: z.core.$ZodIssue): string {
  if (issue.code === 'unrecognized_keys') {
    return `${formatKeyPath([...issue.path, issue.keys[0]])} is not a known option; remove it`;
  }
  const { shape } = schema as z.ZodObject;
  const allowed = issue.path.length === 1 ? shape[String(issue.path[0])]?.description : undefined;
  const option =
    issue.path.length === 0 ? 'the options' : `the option ${formatKeyPath(issue.path)}`;
  return allowed === undefined
    ? `${option}: ${issue.message.replace(/^Invalid (?:input|option): /, '')}`
    : `${option} must be ${allowed}`;
}

/** @throws CONNECTOR_INVALID with every name in `options` that none of `shapes` has, and what to write instead */
export function refuseUnknown(
  url: string,
  options: Options,
  shapes: readonly z.ZodRawShape[],
): void {
  const known = [...new Set(shapes.flatMap((shape) => Object.keys(shape)))];
  const [first, ...others] = Object.entries(options).flatMap(([name, value]) => {
    const written = dottedNames(name, value);
    const schema = shapes.find((shape) => Object.hasOwn(shape, name))?.[name];
    if (schema === undefined) return written;
    // Another tool's `group.id` only begins like our `group`.
    const isRefused = !z.safeParse(schema, value).success;
    const isForeign = (each: string): boolean =>
      each !== name && remedyForOption(each, known) !== undefined;
    return isRefused ? written.filter(isForeign) : [];
  });
  if (first === undefined) return;
  const valid = known.join(', ');
  const further = others.map((name) => {
    const advice = remedyForOption(name, known) ?? similarOption(name, known) ?? 'remove it';
    return `; ${name} is also unknown: ${advice}`;
  });
  const advice = remedyForOption(first, known) ?? similarOption(first, known);
  const problem = `${first} is not a known option${advice === undefined ? '' : `; ${advice}`}`;
  throw invalid({ url }, `${problem}${further.join('')}; the options are ${valid}`);
}

function similarOption(name: string, known: readonly string[]): string | undefined {
  const words = name.split(/[._-]/);
  const meant = suggest(name, known) ?? known.find((option) => words.includes(option)) ?? null;
  return meant === null ? undefined : `did you mean '${meant}'?`;
}

/** Restores names such as `auto.offset.reset`, which `splitUrl` has nested. */
function dottedNames(name: string, value: unknown): string[] {
  const isNested = typeof value === 'object' && value !== null && !Array.isArray(value);
  const members = isNested ? Object.entries(value) : [];
  if (members.length === 0) return [name];
  return members.flatMap((member) => dottedNames(...member)).map((inner) => `${name}.${inner}`);
}
