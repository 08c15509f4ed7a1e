/**
 * Works out from a job's graph what reads the records of a source. That decides what the source
 * must send, and how it responds to a migration of its table.
 *
 * A source is identified by its index in the job. A *query* is an SQL step, and a *mirror* is a
 * sink that applies the changes to a copy of the table. A Python file is split into stages, and the
 * `part` of each lists its inputs, steps (`details`) and outputs, and names the file's stage
 * (`of`).
 */
import {
  type FieldTypes,
  isUpsert,
  type JobPlan,
  type JobSpec,
  NO_FIELD,
  originOf,
  queriesOf,
  type StoredQuery,
  sinksOf,
  sourceReaders,
  sourcesReaching,
} from '../../../job/index.ts';

/** The kinds of Python steps whose results depend on earlier records. */
const STATEFUL_KINDS = ['aggregate', 'process', 'unique', 'join', 'sql'];

export interface Downstream {
  /** The name of the first stateful step that the records reach. */
  readonly statefulStep: string | null;
  /** The records reach no stateful step, and only sinks that keep the last result of each key. */
  readonly onlyUpserts: boolean;
  /**
   * How many of the sinks that the records reach are mirrors. It is `all` if `isQueryTable`, since
   * a query keeps its own copy.
   */
  readonly mirrors: 'none' | 'some' | 'all';
  /** Only queries read the source, and they hold the table's current rows. */
  readonly isQueryTable: boolean;
  /** A stage with a query reads the source, so the snapshot is one transaction. */
  readonly isQueried: boolean;
  /**
   * The columns that queries read, with the types that they were compiled for; null if no query
   * depends on the source.
   */
  readonly queriedColumns: FieldTypes | null;
  /**
   * For each query, those columns with the types in which it holds them. The user may have declared
   * wider ones.
   */
  readonly heldColumns: readonly FieldTypes[];
  /** The key by which each query finds an old row. It is empty if the query needs the whole row. */
  readonly queriedKeys: readonly (readonly string[])[];
  /** A query uses `lookup()` or `timed()`, so each change needs the position of its commit. */
  readonly needsCommits: boolean;
  /** The queries that read the source in `lookup()`, and the option `migration` of each. */
  readonly lookedUpBy: readonly StoredQuery[];
  readonly migrations: readonly ('old' | 'new' | undefined)[];
  /** The queries that take only the table's inserts. */
  readonly insertReaders: readonly StoredQuery[];
  /** There is such a query. It would mistake the rows of a new copy for further inserts. */
  readonly hasInsertReader: boolean;
  /** There are only such queries, so no result depends on the rows that the table has kept. */
  readonly hasOnlyInsertReaders: boolean;
  /** A mirror without a key finds each row by all of its old values. */
  readonly hasKeylessMirror: boolean;
  /** A mirror in PostgreSQL has the columns of the table, so it may follow their SQL types. */
  readonly needsSqlTypes: boolean;
}

export function downstreamOf(job: Pick<JobPlan, 'id' | 'spec'>, source: number): Downstream {
  const statefulStep = firstStatefulStep(job.spec, source);
  const sinks = sinksOf(job).filter((output) => originOf(output).sources.includes(source));
  const queries = useByQueries(job.spec, source);
  return {
    statefulStep,
    onlyUpserts: statefulStep === null && sinks.every(({ sink }) => isUpsert(sink)),
    mirrors: queries.isQueryTable ? 'all' : mirrorsAmong(sinks),
    hasKeylessMirror: sinks.some(
      ({ sink }) => sink.apply && !sink.ofQuery && sink.keyBy[0] === NO_FIELD,
    ),
    needsSqlTypes: sinks.some(({ sink }) => sink.mirrored && sink.connector?.kind === 'postgres'),
    ...queries,
  };
}

function mirrorsAmong(sinks: ReturnType<typeof sinksOf>): Downstream['mirrors'] {
  const mirrorCount = sinks.filter(({ sink }) => sink.apply === true).length;
  if (mirrorCount === 0) return 'none';
  return mirrorCount < sinks.length ? 'some' : 'all';
}

/** The members of `Downstream` that describe the queries which read the source. */
function useByQueries(spec: JobSpec, source: number) {
  const isQueryTable = isTableOfQuery(spec, source);
  const isQueried = sourceReaders(spec.stages, source).some(
    (stage) => queriesOf(spec, spec.stages[stage - 1]).length > 0,
  );
  const columnsByQuery = ofQueries(spec, source, ({ reads }) => reads);
  const queriedColumns: FieldTypes | null =
    columnsByQuery.length === 0 ? null : Object.assign({}, ...columnsByQuery);
  // Both sides of a lookup need their commits, so every table of such a query counts.
  const withLookups = ofQueries(spec, source, ({ reads, lookups }) => (lookups ? reads : {}));
  const withInserts = queriesListing(spec, source, 'inserts');
  const lookups = queriesListing(spec, source, 'lookups');
  const isTimed = queriesListing(spec, source, 'timedChanges').length > 0;
  return {
    isQueryTable,
    isQueried,
    queriedColumns,
    heldColumns: ofQueries(spec, source, heldTypes),
    queriedKeys: ofQueries(spec, source, ({ identities = {} }) => identities),
    needsCommits: withLookups.length > 0 || isTimed,
    lookedUpBy: lookups.map(({ query }) => query),
    migrations: lookups.map(({ query, name }) => query.migrations?.[name]),
    insertReaders: withInserts.map(({ query }) => query),
    hasInsertReader: withInserts.length > 0,
    hasOnlyInsertReaders: isQueryTable && withInserts.length === columnsByQuery.length,
  };
}

/** By source name, the types in which a query holds the columns that it reads. */
function heldTypes({ reads, declaredNumbers = {} }: StoredQuery): Record<string, FieldTypes> {
  return Object.fromEntries(
    Object.entries(reads).map(([name, types]) => [name, { ...types, ...declaredNumbers[name] }]),
  );
}

/**
 * Collects each query's entry for the source. `pick` chooses a record that is keyed by source name.
 */
function ofQueries<T>(
  spec: JobSpec,
  source: number,
  pick: (query: StoredQuery) => Readonly<Record<string, T>>,
): T[] {
  const entries: T[] = [];
  for (const { part } of spec.stages) {
    const inputs = part?.inputs.filter(({ numbers }) => numbers.includes(source)) ?? [];
    for (const query of queriesOf(spec, { part })) {
      for (const input of inputs) {
        const entry = pick(query)[input.source];
        if (entry !== undefined) entries.push(entry);
      }
    }
  }
  return entries;
}

/** The queries that have the source in their `list`, each with its name for the source. */
function queriesListing(
  spec: JobSpec,
  source: number,
  list: 'inserts' | 'lookups' | 'timedChanges',
) {
  return ofQueries(spec, source, (query) =>
    Object.fromEntries((query[list] ?? []).map((name) => [name, { query, name }])),
  );
}

/** Whether only queries read the changes of a source, so that they hold its current rows. */
function isTableOfQuery(spec: JobSpec, source: number): boolean {
  const { stages, sources } = spec;
  if (sources[source].connector?.options.envelope !== true) return false;
  return sourceReaders(stages, source).every((stage) => {
    const { part } = stages[stage - 1];
    const name = part?.inputs.find(({ numbers }) => numbers.includes(source))?.source ?? '';
    const readers = part?.details?.filter(({ inputs }) => inputs.includes(name)) ?? [];
    const clocks = queriesOf(spec, { part }).flatMap(({ tableClocks = [] }) => tableClocks);
    const areQueries = readers.every((step) => step.kind === 'sql' || clocks.includes(step.name));
    const goesToSink = part?.outputs.some(({ after }) => after === name);
    return readers.length > 0 && areQueries && !goesToSink;
  });
}

/** Follows the source's records through the stages, and through the steps within Python stages. */
function firstStatefulStep(spec: JobSpec, source: number): string | null {
  const { stages } = spec;
  const reachedStages = stages.filter((_, i) => sourcesReaching(spec, i + 1).includes(source));
  const isReached = (name: string) => reachedStages.some((stage) => stage.name === name);
  /** Python sources and steps, as `FILE/NAME`. */
  const reached = new Set<string>();
  for (const stage of reachedStages) {
    const { part } = stage;
    if (part?.details === undefined) {
      if (stage.type === 'aggregate') return stage.name;
      continue;
    }
    for (const input of part.inputs) {
      if (input.numbers.includes(source) || input.stages.some(isReached))
        reached.add(`${part.of}/${input.source}`);
    }
    for (const { name, kind, inputs, stateful } of part.details) {
      if (!inputs.some((input) => reached.has(`${part.of}/${input}`))) continue;
      if (stateful || STATEFUL_KINDS.includes(kind)) return name;
      reached.add(`${part.of}/${name}`);
    }
  }
  return null;
}
