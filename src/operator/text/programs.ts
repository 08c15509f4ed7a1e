/**
 * Exit codes and needs of usual filters, which only their names give away.
 */
import { basename } from 'node:path';
import type { SourceSpec, StageSpec } from '../../job/index.ts';
import { isLineByLine } from './line-by-line.ts';

/** `grep` and its kin end with 1 when no line matched. */
const NOTHING_FOUND = /^(?:[efz]?grep|[bx]zgrep|zstdgrep|pcre2?grep|rg|ugrep|ag)$/;
/** Without it, a line that is not valid UTF-8 makes them say "binary file matches" and not the line. */
const TAKES_TEXT = /^(?:[efz]?grep|[bx]zgrep|zstdgrep|rg|ugrep)$/;
/** Filters that cannot be told to answer tuples, as awk, sed and perl can. */
const ONLY_TEXT =
  /^(?:cat|column|comm|cut|fold|head|join|jq|nl|paste|rev|shuf|sort|tac|tail|tee|tr|uniq|wc)$/;

/** Whether `program` can be no operator of the line protocol. */
export function takesOnlyText(program: string): boolean {
  return ONLY_TEXT.test(basename(program)) || NOTHING_FOUND.test(basename(program));
}

/** Arguments that `program` needs before its own. */
export function neededArgs(program: string): readonly string[] {
  return TAKES_TEXT.test(basename(program)) ? ['--text'] : [];
}

/** Whether `code` is the usual end of `program`, or its way to say that it found nothing. */
export function isUsualExit(program: string, code: number | null): boolean {
  return code === 0 || (code === 1 && NOTHING_FOUND.test(basename(program)));
}

/** The note for a stage that runs a program on parts of an input which it may have to see complete. */
export function noteOnParts({ name, type, run, args, tasks, protocol }: StageSpec): string | null {
  if (protocol !== 'text' || isLineByLine(basename(run), args)) return null;
  if (type !== 'aggregate') {
    return `${name} runs ${run} on each batch of its input; use \`type: aggregate\` to run it on the whole input`;
  }
  if (tasks === 1) return null;
  return `${name} runs ${run} once in each of its ${tasks} tasks; use \`tasks: 1\` to run it on the whole input`;
}

/** The note for a program that is given the rows of a table as JSON, which hardly any but `jq` expects. */
export function noteOnRecords(
  { name, run, protocol }: StageSpec,
  sources: readonly Pick<SourceSpec, 'file' | 'format'>[],
): string | null {
  const table = sources.find(({ format }) => format === 'csv' || format === 'tsv');
  if (table === undefined || protocol !== 'text' || basename(run) === 'jq') return null;
  return `${name} passes each row of ${table.file} to ${run} as a line of JSON; use \`format: lines\` to pass the original lines`;
}

/**
 * What the job adds to the environment, with one locale on every machine: the order of `sort` and what
 * is a letter would otherwise depend on the node.
 */
export function textEnvironment(
  added: Readonly<Record<string, string>> = {},
): Record<string, string> {
  const hasLocale = Object.keys(added).some((name) => /^(?:LANG|LC_\w+)$/.test(name));
  return hasLocale ? { ...added } : { LC_ALL: 'C.UTF-8', ...added };
}
