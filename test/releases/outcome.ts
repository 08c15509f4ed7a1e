/**
 * What is recorded of a command, and when a later outcome keeps the recording.
 *
 * 1. The exit code must be the same, and so must every line of results. stderr is not recorded.
 * 2. Some commands print a message for people on stdout. Its wording may change, so it is not recorded.
 * 3. `--json` output may gain fields. Only the fields in STABLE_FIELDS keep their values. The others hold ids,
 *    times, paths, measurements or messages, and are recorded by their types.
 * 4. As in the manual, `...` in a recording matches any part of a line, such as the id of a job, and a line of
 *    only `...` matches any number of lines.
 */
import { type Outcome, splitLines } from './program.ts';

const PRINTS_MESSAGE = [
  /(?:^|[|;] )rainstorm (?:update|stop|savepoint|verify|plan|init|clean|help|scale|crash-test|tasks|logs)(?: |$)/,
  /(?:^|[|;] )rainstorm (?:op \w+|dlq (?:ls|retry|dismiss)|fs (?:create|append|get|rm))(?: |$)/,
  / --(?:dry-run|costs)(?! --json)/,
  / 2>&1 (?:\| grep|\|\| echo) /,
];
/** A command that waits for a number of lines needs that number, even if the lines are a message. */
const AWAITS_COUNT = /\| wc -l +# live$/;
export const WILDCARD = '...';
const PRINTS_JSON = / --json$/;
const STABLE_FIELDS = new Set(
  `again complete dead exactlyOnce filtered follow format in keep key kind number out outcome proved removed
  retried stageName state tasks value`.split(/\s+/),
);
/** Elsewhere, a name may contain the id of a job. */
const STABLE_NAME = /^[\w-]+$/;

export function outcomeOf(line: string, code: number, stdout: string): Outcome {
  if (PRINTS_JSON.test(line) && code === 0) return { code, stdout: jsonLines(stdout) };
  const isMessage = PRINTS_MESSAGE.some((pattern) => pattern.test(line));
  if (isMessage && !AWAITS_COUNT.test(line)) return { code, stdout: [] };
  return { code, stdout: splitLines(stdout) };
}

/** Whether a program that relies on `recorded` works with `actual`. */
export function keeps(line: string, actual: Outcome, recorded: Outcome): boolean {
  if (actual.code !== recorded.code) return false;
  if (!PRINTS_JSON.test(line) || actual.code !== 0) return matches(actual.stdout, recorded.stdout);
  if (actual.stdout.length !== recorded.stdout.length) return false;
  return recorded.stdout.every((json, index) => {
    const actualJson = actual.stdout[index];
    const isBracket = [json, actualJson].some((text) => text === '[' || text === ']');
    return isBracket ? json === actualJson : contains(JSON.parse(actualJson), JSON.parse(json));
  });
}

function matches(actual: readonly string[], recorded: readonly string[]): boolean {
  const patterns = recorded.map((line) =>
    line === WILDCARD ? '(?:.*\n)*' : `${line.split(WILDCARD).map(RegExp.escape).join('.*')}\n`,
  );
  return new RegExp(`^${patterns.join('')}$`).test(actual.map((line) => `${line}\n`).join(''));
}

/** A listing gets a line for each element. */
function jsonLines(stdout: string): string[] {
  const value = JSON.parse(stdout);
  if (!Array.isArray(value)) return [JSON.stringify(normalized(value))];
  return ['[', ...value.map((element) => JSON.stringify(normalized(element))), ']'];
}

function normalized(value: unknown, field = ''): unknown {
  if (value === null) return null;
  if (Array.isArray(value)) {
    const elements = value.map((element) => JSON.stringify(normalized(element, field)));
    return [...new Set(elements)].map((element) => JSON.parse(element));
  }
  if (typeof value === 'object') {
    const fields = Object.entries(value).map(([name, member]) => [name, normalized(member, name)]);
    return Object.fromEntries(fields);
  }
  const isStable = STABLE_FIELDS.has(field) || (field === 'name' && STABLE_NAME.test(`${value}`));
  return isStable ? value : `<${typeof value}>`;
}

function contains(actual: unknown, recorded: unknown): boolean {
  if (typeof recorded !== 'object' || recorded === null) return actual === recorded;
  if (typeof actual !== 'object' || actual === null) return false;
  if (Array.isArray(recorded)) {
    if (!Array.isArray(actual)) return false;
    return recorded.every((element) => actual.some((candidate) => contains(candidate, element)));
  }
  const members = new Map(Object.entries(actual));
  return Object.entries(recorded).every(([name, member]) => contains(members.get(name), member));
}
