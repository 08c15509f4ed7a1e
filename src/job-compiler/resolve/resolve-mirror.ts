/**
 * Completes and checks the sinks that *mirror* a table: with `apply`, a sink repeats the inserts, updates
 * and deletes of its source.
 *
 * A mirror finds rows by a key, which must be unique, and whose old value the source must report for each
 * change. The source's `identity` lists the columns with such old values. It is null if the whole old row
 * is reported.
 */
import { boundSource, columnsProblem, type MirrorFacts } from '../../connectors/index.ts';
import { about } from '../../core/index.ts';
import {
  isPipe,
  isTable,
  type JobSpec,
  NO_FIELD,
  type SinkSpec,
  traitsOf,
} from '../../job/index.ts';
import { unsupported } from '../streams/connect-streams.ts';

export interface MirrorInput {
  /** The numbers of the sources whose changes reach the sink. */
  readonly sources: readonly number[];
  /** No step in between can change a row. */
  readonly keepsRows: boolean;
  /** The steps run over a table, which checks the sink's key itself, and needs no old values of it. */
  readonly isOfTable?: boolean;
}

/**
 * Gives `sink` the key and the columns of its source. Before the source has been checked, it changes nothing.
 * @throws GRAPH_UNSUPPORTED
 */
export function resolveMirror(spec: JobSpec, sink: SinkSpec, input: MirrorInput): SinkSpec {
  const refused = (problem: string): Error =>
    about(sink.file, unsupported(spec, `cannot apply changes to ${sink.file}: ${problem}`));
  if (input.sources.length !== 1) {
    throw refused('the Python file must read them itself, from one source');
  }
  const source = spec.sources[input.sources[0]];
  if (source.file === sink.file) throw refused('it is also the source');
  if (isPipe(sink.file)) throw refused('nothing can be deleted there; write to a file or a URL');
  if (input.isOfTable) return sink;
  const bound = boundSource({ id: '', spec }, input.sources[0]);
  if (bound?.side.table === undefined) {
    if (sink.keyBy.length === 0) throw refused(`${source.file} has no key; name it with key=`);
    return sink;
  }
  const checked = source.connector?.checked;
  const facts = checked === undefined ? undefined : bound.side.table?.mirrorFacts(checked);
  if (facts === undefined) return sink;
  const declared = source.key ?? [];
  const isRepeated =
    facts.whyNotUnique !== undefined && uniqueWithin(declared, facts.uniqueKeys).length === 0;
  const key = sink.keyBy.length > 0 ? sink.keyBy : (facts.identity ?? (isRepeated ? [] : declared));
  // Without a key, a delete removes one row that equals the whole old row, so no step may change rows.
  const canMatchWholeRows =
    facts.identity === null &&
    input.keepsRows &&
    traitsOf(sink).allowsEqualRows &&
    sink.again !== 'append';
  const isKeyless = canMatchWholeRows && key.every((name) => name === NO_FIELD);
  const keyBy = isKeyless ? [NO_FIELD] : key;
  const problem = isKeyless ? null : keyProblem(key.map(String), facts, input);
  // `rainstorm mirror` has no way to name another key.
  const needsKey = 'the source table needs a primary key that is not deferrable; add one';
  if (problem !== null)
    throw refused(facts.whyNotUnique ?? (spec.mirror === undefined ? problem : needsKey));
  const isSelected = ([name]: readonly string[]): boolean =>
    sink.columns.length === 0 || sink.columns.includes(name);
  const mirrored = { columns: facts.columns.filter(isSelected) };
  const names = mirrored.columns.map(([name]) => name);
  const unusable = spec.mirror === undefined ? null : columnsProblem(sink, names);
  if (unusable !== null) throw refused(`${unusable}; rename the column`);
  // The check of the sink must know whether the first copy brings its columns and its key.
  const kept = input.keepsRows &&
    isTable(sink) &&
    source.types !== undefined && { keepsRecords: true };
  return { ...sink, keyBy, ...kept, ...(input.keepsRows && !facts.hasOwnTypes && { mirrored }) };
}

/** Why `key` cannot identify the rows of a mirror, with a remedy. Null if it can. */
function keyProblem(
  key: readonly string[],
  { columns, identity, uniqueKeys }: MirrorFacts,
  { keepsRows }: MirrorInput,
): string | null {
  if (key.length === 0) {
    return 'the source table has no primary key; add one, or name unique columns with key=. Without a key, only a PostgreSQL table can mirror it, with no step but filters and without again=append';
  }
  const uniqueIndexes = uniqueWithin(key, uniqueKeys);
  if (uniqueIndexes.length > 0 && uniqueIndexes.every(({ isDeferrable }) => isDeferrable)) {
    return "the source's key is deferrable, so two rows can have the same key within a transaction; name other unique columns with key=";
  }
  // A source that declares no columns may have any.
  const isColumn = (name: string): boolean =>
    columns.length === 0 || columns.some(([column]) => column === name);
  const unknown = key.find((name) => keepsRows && !isColumn(name));
  if (unknown !== undefined) return `the source has no column '${unknown}' to use as the key`;
  const hidden = key.find((name) => isColumn(name) && identity?.includes(name) === false);
  if (hidden !== undefined) {
    return `the source does not report the old value of the key '${hidden}'; use the primary key, or run ALTER TABLE ... REPLICA IDENTITY FULL`;
  }
  // A key field that a step makes has no index to check.
  if (uniqueIndexes.length > 0 || !key.every(isColumn)) return null;
  const better = uniqueKeys.find(({ isDeferrable }) => !isDeferrable);
  const problem = `the source has no unique index on (${key.join(', ')}), so rows that share this key would replace each other`;
  const otherwise =
    better === undefined
      ? "to keep the last row of each key, write plain rows with keep='last'"
      : `use the key (${better.columns.join(', ')})`;
  return `${problem}; create a unique index, or ${otherwise}`;
}

/** The unique keys that make `key` unique. */
function uniqueWithin(
  key: readonly string[],
  uniqueKeys: MirrorFacts['uniqueKeys'],
): MirrorFacts['uniqueKeys'] {
  return uniqueKeys.filter(({ columns }) => columns.every((name) => key.includes(name)));
}
