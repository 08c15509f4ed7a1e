/**
 * What happens to the rows that a sink already has, if a new job would only add its own.
 *
 * A job *repeats a load* if an earlier run of its name has written the sink, or if the same query, or an edit of a
 * `rainstorm sql` command, has loaded the same unchanged files into it.
 *
 * | The table has rows, and the job    | without a flag           | with `--overwrite`                          |
 * |------------------------------------|--------------------------|---------------------------------------------|
 * | repeats a load                     | is refused               | replaces them                               |
 * | upserts                            | keeps them               | keeps them, with a warning                  |
 * | inserts                            | keeps them, and warns    | is refused                                  |
 *
 * `--overwrite` has kept the rows in some releases and deleted them in another, so by itself it deletes only where no
 * program can have relied on keeping them. `--replace-rows` and `again=append` say which is meant.
 */
import { type Fault, fault } from '../../core/index.ts';
import {
  ALL_ROWS,
  isFolderSink,
  isUpsert,
  type JobSink,
  type JobSpec,
  ownsRows,
  queryBefore,
  type SinkSpec,
  sinkSpecs,
  sinksOf,
  withSinks,
} from '../../job/index.ts';
import { isNamedByCommand } from '../runs/rebuild.ts';
import {
  addsToTable,
  findingsOf,
  isAppendedTo,
  isQueryTable,
  withoutOptions,
} from '../runs/row-holders.ts';
import type { Permissions } from './command.ts';
import type { History, Role } from './facts.ts';

interface Earlier {
  readonly role: Role;
  readonly history: History;
  /** The URLs that keep results of earlier runs of the job's name. */
  readonly kept: readonly string[];
}

type Verdict =
  | { readonly kind: 'add'; readonly warning?: string }
  | { readonly kind: 'replace'; readonly warning?: string }
  | { readonly kind: 'refuse'; readonly obstacle: Fault };

/** Applies the rules above to each sink. In the returned spec, the sinks to be emptied have `replacesRows`. */
export function judgeAddedRows(
  spec: JobSpec,
  earlier: Earlier,
  { overwrite = false, isTemporary }: Permissions,
): { spec: JobSpec; obstacles: Fault[]; warnings: string[] } {
  if (isTemporary) return { spec, obstacles: [], warnings: warningsOfTemporaryJob(spec) };
  const obstacles: Fault[] = [];
  const warnings: string[] = [];
  const sinks = sinksOf({ id: '', spec }).map((output) => {
    if (!addsToTable(output)) return output.sink;
    const verdict = judgeTable(output, earlier, overwrite && earlier.role.rebuilt === null);
    if (verdict.kind === 'refuse') obstacles.push(verdict.obstacle);
    else if (verdict.warning !== undefined) warnings.push(`warning: ${verdict.warning}`);
    return verdict.kind === 'replace' ? { ...output.sink, replacesRows: ALL_ROWS } : output.sink;
  });
  obstacles.push(...refusedRedelivery(spec, earlier.kept));
  return { spec: withSinks(spec, sinks), obstacles, warnings };
}

/** Plain Python has neither flags nor a history, so any job that adds to a table may be repeating a load. */
function warningsOfTemporaryJob(spec: JobSpec): string[] {
  return sinkSpecs(spec)
    .filter((sink) => findingsOf(sink).hasRows && !isMeantToRepeat(sink))
    .map(
      ({ file }) =>
        `warning: ${file} already has rows, and this run adds its own to them; add again=append to the URL to append without this warning, or keep=last&keyBy=COLUMN to upsert`,
    );
}

function isMeantToRepeat(sink: SinkSpec): boolean {
  return isAppendedTo(sink) || isUpsert(sink) || ownsRows(sink);
}

function judgeTable(output: JobSink, earlier: Earlier, overwrite: boolean): Verdict {
  const { sink } = output;
  const url = sink.file;
  const { hasRows, owner, hasProgress, misfit } = findingsOf(sink);
  const deletion = `--overwrite deletes the rows that ${url} has now`;
  const ambiguous = { kind: 'refuse', obstacle: fault('OVERWRITE_AMBIGUOUS', { url }) } as const;
  // The table needs other columns or another key, which only a job that replaces its rows may give it.
  if (overwrite && misfit?.reshapedTo) {
    if (!hasRows) return { kind: 'replace' };
    // No release could keep rows under another key, so no program relies on that.
    if (misfit.ofKey) return { kind: 'replace', warning: deletion };
  }

  if (isUpsert(sink)) {
    if (!overwrite || !hasRows) return { kind: 'add' };
    // A job has replaced this table before, perhaps by this very command, so keeping its rows could mislead.
    if (owner !== undefined) return ambiguous;
    const warning = `--overwrite does not delete the rows of ${url}, so keys without a new result stay; pass --replace-rows to delete them`;
    return { kind: 'add', warning };
  }

  const repeated = repeatedLoad(output, earlier);
  if (repeated !== null) {
    if (overwrite) return { kind: 'replace' };
    return { kind: 'refuse', obstacle: fault('TABLE_FILLED', { name: repeated, url }) };
  }
  if (!hasRows || sink.replacesRows !== undefined) return { kind: 'add' };
  if (!overwrite) {
    const warning = `${url} already has rows, and the query adds its own to them; add again=append to the URL to append without this warning, or keep=last&keyBy=COLUMN to upsert, or pass --replace-rows to replace them`;
    return { kind: 'add', warning };
  }
  // No job has ever written this database, so this is no recurring load, and added totals would count twice.
  if (!hasProgress && isAggregation(output)) return { kind: 'replace', warning: deletion };
  return ambiguous;
}

/** The name of the job whose load `output` repeats, if any. */
function repeatedLoad({ spec, sink }: JobSink, { role, history, kept }: Earlier): string | null {
  if (kept.includes(sink.file)) return spec.name;
  if (role.rebuilt !== null || !findingsOf(sink).hasRows) return null;
  const load = history.loads.find(
    (earlier) =>
      earlier.tables.includes(withoutOptions(sink.file)) && isSameProgram(earlier.spec, spec),
  );
  return load?.spec.name ?? null;
}

/** An edited `rainstorm sql` command gets another name, so nothing shows that it is another program. */
function isSameProgram(earlier: JobSpec, spec: JobSpec): boolean {
  if (earlier.name === spec.name || isNamedByCommand(earlier) || isNamedByCommand(spec))
    return true;
  const digests = (earlier.queries ?? []).map(({ digest }) => digest);
  return (spec.queries ?? []).some(({ digest }) => digests.includes(digest));
}

function isAggregation(output: JobSink): boolean {
  const operators = queryBefore(output)?.query.plan?.operators ?? [];
  return operators.some(({ name }) => name === 'aggregate');
}

/**
 * Refuses each sink that already has results of an earlier run and would get them a second time. The
 * tables of queries are exempt, because `judgeTable` decides about them.
 */
export function refusedRedelivery(spec: JobSpec, kept: readonly string[]): Fault[] {
  const obstacles: Fault[] = [];
  for (const output of sinksOf({ id: '', spec })) {
    const { sink } = output;
    const isIntended = isMeantToRepeat(sink) || isQueryTable(output);
    // The check of a folder has looked for the results themselves, so deleting them permits a new run.
    if (kept.includes(sink.file) && !isIntended && !isFolderSink(sink))
      obstacles.push(fault('DESTINATION_DELIVERED', { name: spec.name, url: sink.file }));
  }
  return obstacles;
}
