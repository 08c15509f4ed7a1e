/**
 * Completes and checks the sinks that *mirror* a table: with `apply`, a sink repeats the inserts, updates
 * and deletes of its source.
 *
 * A mirror finds rows by a key, which must be unique, and whose old value the source must report for each
 * change. The source's `identity` lists the columns with such old values. It is null if the whole old row
 * is reported.
 */
import { boundSource, type MirrorFacts } from '../../connectors/index.ts';
import {
  isPipe,
  type JobSpec,
  NO_FIELD,
  originOf,
  type SinkSpec,
  sinksOf,
  traitsOf,
} from '../../job/index.ts';
import { unsupported } from '../streams/connect-streams.ts';

export interface MirrorInput {
  /** The numbers of the sources whose changes reach the sink. */
  readonly sources: readonly number[];
  /** No step in between can change a row. */
  readonly keepsRows: boolean;
}

/**
 * Gives `sink` the key and the columns of its source. Before the source has been checked, it changes nothing.
 * @throws GRAPH_UNSUPPORTED
 */
export function resolveMirror(spec: JobSpec, sink: SinkSpec, input: MirrorInput): SinkSpec {
  const refused = (problem: string): Error =>
    unsupported(spec, `cannot apply changes to ${sink.file}: ${problem}`);
  if (input.sources.length !== 1) {
    throw refused('the Python file must read them itself, from one source');
  }
  const source = spec.sources[input.sources[0]];
  if (source.file === sink.file) throw refused('it is also the source');
  if (isPipe(sink.file)) throw refused('nothing can be deleted there; write to a file or a URL');
  const bound = boundSource({ id: '', spec }, input.sources[0]);
  if (bound?.side.table === undefined) {
    if (sink.keyBy.length === 0) throw refused(`${source.file} has no key; name it with key=`);
    return sink;
  }
  const checked = source.connector?.checked;
  const facts = checked === undefined ? undefined : bound.side.table?.mirrorFacts(checked);
  if (facts === undefined) return sink;
  const key = sink.keyBy.length > 0 ? sink.keyBy : (facts.identity ?? source.key ?? []);
  // Without a key, a delete removes one row that equals the whole old row, so no step may change rows.
  const canMatchWholeRows =
    facts.identity === null &&
    input.keepsRows &&
    traitsOf(sink).allowsEqualRows &&
    sink.again !== 'append';
  const isKeyless = canMatchWholeRows && key.every((name) => name === NO_FIELD);
  const keyBy = isKeyless ? [NO_FIELD] : key;
  const problem = isKeyless ? null : keyProblem(key.map(String), facts, input);
  if (problem !== null) throw refused(problem);
  const isSelected = ([name]: readonly string[]): boolean =>
    sink.columns.length === 0 || sink.columns.includes(name);
  const mirrored = { columns: facts.columns.filter(isSelected) };
  return { ...sink, keyBy, ...(input.keepsRows && !facts.hasOwnTypes && { mirrored }) };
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
  const isColumn = (name: string): boolean => columns.some(([column]) => column === name);
  const unknown = key.find((name) => keepsRows && !isColumn(name));
  if (unknown !== undefined) return `the source has no column '${unknown}' to use as the key`;
  const hidden = key.find((name) => isColumn(name) && identity?.includes(name) === false);
  if (hidden !== undefined) {
    return `the source does not report the old value of the key '${hidden}'; use the primary key, or run ALTER TABLE ... REPLICA IDENTITY FULL`;
  }
  const better = uniqueKeys.find(({ isDeferrable }) => !isDeferrable);
  if (uniqueIndexes.length > 0 || !keepsRows || better === undefined) return null;
  return `${notUnique(key)}; use the key (${better.columns.join(', ')}), or create a unique index`;
}

/** The unique keys that make `key` unique. */
function uniqueWithin(
  key: readonly string[],
  uniqueKeys: MirrorFacts['uniqueKeys'],
): MirrorFacts['uniqueKeys'] {
  return uniqueKeys.filter(({ columns }) => columns.every((name) => key.includes(name)));
}

function notUnique(key: readonly string[]): string {
  return `the source has no unique index on (${key.join(', ')}), so rows that share this key would replace each other`;
}

/** Warns of mirrors whose key may not be unique, and of columns that the source does not replicate. */
export function notesOnMirrors(spec: JobSpec): string[] {
  const mirrors = sinksOf({ id: '', spec }).filter(({ sink }) => sink.apply === true);
  if (mirrors.length === 0) return [];
  const factsOf = (i: number): MirrorFacts | undefined =>
    boundSource({ id: '', spec }, i)?.side.table?.mirrorFacts(spec.sources[i].connector?.checked);
  const notes: string[] = [];
  for (const output of mirrors) {
    const facts = factsOf(originOf(output).sources[0]);
    const key = output.sink.keyBy.map(String);
    if (facts === undefined || key[0] === NO_FIELD) continue;
    if (uniqueWithin(key, facts.uniqueKeys).length === 0)
      notes.push(`warning: ${output.sink.file}: ${notUnique(key)}`);
  }
  for (const [i, { file }] of spec.sources.entries()) {
    const { omitted = [] } = factsOf(i) ?? {};
    if (omitted.length === 0) continue;
    const columns = `the generated ${omitted.length === 1 ? 'column' : 'columns'} ${omitted.join(', ')}`;
    notes.push(
      `warning: a mirror of ${file} lacks ${columns}, which PostgreSQL does not replicate`,
    );
  }
  return notes;
}
