/** Options in the query of a URL, and checking options against a schema. */
import type * as z from 'zod';
import { formatKeyPath, suggest } from '../../job/index.ts';
import { invalid } from '../external/errors.ts';
import { remedyForOption } from './option-remedies.ts';

export type Options = Record<string, unknown>;

/** A question mark that is not followed by `name=` is a wildcard. */
const QUERY = /\?(?=[A-Za-z][\w.-]*=)/;

/**
 * Takes the options out of the query of `text`. Dotted names nest, and all values are strings.
 * @param isOption whether a top-level name is an option; other parameters stay in the URL
 */
export function splitUrl(
  text: string,
  isOption: (name: string) => boolean,
): { readonly url: string; readonly options: Options } {
  const at = text.search(QUERY);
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

/** @throws CONNECTOR_INVALID if `options` has a name that is not among `known` */
export function refuseUnknown(url: string, options: Options, known: readonly string[]): void {
  const name = Object.keys(options).find((each) => !known.includes(each));
  if (name === undefined) return;
  const written = dottedName(name, options[name]);
  const [problem, valid] = [`${written} is not a known option`, known.join(', ')];
  const remedy = remedyForOption(written, known);
  if (remedy !== undefined)
    throw invalid({ url }, `${problem}; ${remedy}; the options are ${valid}`);
  const meant = suggest(name, known);
  const guess = meant === null ? '' : `; did you mean '${meant}'?`;
  throw invalid({ url }, `${problem}${guess} (valid: ${valid})`);
}

/** Restores a name such as `auto.offset.reset`, which `splitUrl` has nested. */
function dottedName(name: string, value: unknown): string {
  const isNested = typeof value === 'object' && value !== null && !Array.isArray(value);
  const members = isNested ? Object.entries(value) : [];
  return members.length === 1 ? `${name}.${dottedName(...members[0])}` : name;
}
