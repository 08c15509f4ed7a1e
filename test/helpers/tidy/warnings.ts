/**
 * Every warning of src comes from the table. The compiler checks that a message has the type `Warning`, and that
 * its code has a row. These rules close the ways around that type.
 */
import { matchesIn, type Source, stringAt, type Verdict } from './source.ts';

const TABLE_FILE = 'src/core/warning-table.ts';
const HOME = 'src/core/warnings.ts';
const COMMENT = /^\s*(?:\/?\*|\/\/)/;
const PREFIX = /warning:/gi;
const CAST = /\bas (?:readonly )?(?:Job|Output)?Warning\b/g;
const ANY_STRING = /(['"])[^'"]*\1/g;

/** The files that get warnings from another process, and where from. */
export const receivingWarnings: Readonly<Record<string, string>> = {
  'src/job-manager/resolve/passes.ts': 'the compiler of queries',
  'src/operator/batch/batch-session.ts': 'a Python step',
};

/**
 * A ratchet: the warnings that are not in the table, because they report a result that may be wrong or missing.
 * Each entry describes one call of `unlistedWarning`. It goes when that case gets the right result, a dead letter
 * or a refusal.
 */
export const unlistedWarnings: Readonly<Record<string, readonly string[]>> = {};

export interface WarningRules {
  /** The codes of the rows that src must use. */
  readonly codes: readonly string[];
  readonly receiving: readonly string[];
  readonly unlisted: Readonly<Record<string, readonly string[]>>;
}

export function checkWarnings(src: readonly Source[], rules: WarningRules): Verdict {
  const files = src.filter(
    ({ path }) => path !== HOME && !path.startsWith('src/core/warning-table'),
  );
  const problems = [
    ...files.flatMap(bypassesIn),
    ...unusedRows(files, rules.codes),
    ...otherCalls(files, 'receivedWarning', (path) => (rules.receiving.includes(path) ? 1 : 0)),
    ...otherCalls(files, 'unlistedWarning', (path) => rules.unlisted[path]?.length ?? 0),
  ];
  for (const listed of [...rules.receiving, ...Object.keys(rules.unlisted)]) {
    if (!files.some(({ path }) => path === listed))
      problems.push(`${listed} is gone; remove it from the list`);
  }
  return { checked: files.length, problems };
}

function bypassesIn(source: Source): string[] {
  const problems = matchesIn(source, CAST).map(({ place }) => `${place} casts to a warning`);
  const code = source.code.split('\n');
  for (const [index, line] of source.text.split('\n').entries()) {
    if (COMMENT.test(line)) continue;
    const isInString = [...line.matchAll(PREFIX)].some((match) => code[index][match.index] === ' ');
    if (isInString)
      problems.push(`${source.path}:${index + 1} writes the prefix; use warningLine()`);
  }
  return problems;
}

function unusedRows(files: readonly Source[], codes: readonly string[]): string[] {
  const mentioned = new Set(
    files
      .filter(({ code }) => /\bwarning\(/.test(code))
      .flatMap((source) =>
        [...source.code.matchAll(ANY_STRING)].map(({ index }) => stringAt(source, index)),
      ),
  );
  return codes
    .filter((code) => !mentioned.has(code))
    .map((code) => `${TABLE_FILE}: nothing uses ${code}`);
}

/** The files that use the function `name` more or less often than they are listed for. */
function otherCalls(
  files: readonly Source[],
  name: string,
  listedFor: (path: string) => number,
): string[] {
  const use = new RegExp(`\\b${name}\\b`, 'g');
  return files.flatMap(({ path, code }) => {
    const count = code.replace(/^(?:import|export) \{[^}]*\}/gm, '').match(use)?.length ?? 0;
    const listed = listedFor(path);
    if (count === listed) return [];
    const remedy = count > listed ? `add a row to ${TABLE_FILE} instead` : 'shorten the list';
    return `${path} has ${count} uses of ${name}, and is listed for ${listed}; ${remedy}`;
  });
}
