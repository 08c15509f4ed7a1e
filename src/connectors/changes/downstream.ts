/**
 * Works out from a job's graph what reads the records of a source. That decides what the source
 * must send, and how it responds to a migration of its table.
 *
 * A source is identified by its index in the job. A *query* is an SQL step, and a *mirror* is a
 * sink that applies the changes to a copy of the table. A Python file is split into stages, and the
 * `part` of each lists its inputs, steps (`details`) and outputs, and names the file's stage
 * (`of`). An input has a name in the file (`source`), and lists the indexes of the job's sources
 * that feed it (`numbers`).
 */
import {
  type FieldTypes,
  inputsOf,
  isTable,
  isUpsert,
  type JobPlan,
  type JobSpec,
  NO_FIELD,
  originOf,
  queriesOf,
  type SinkSpec,
  type SourceSpec,
  type StoredQuery,
  sinksOf,
  sourceReaders,
} from '../../job/index.ts';

/** The kinds of Python steps whose results depend on earlier records. */
const STATEFUL_KINDS = ['aggregate', 'process', 'unique', 'join', 'sql', 'table'];
/** Those that would count each version of a row. A join gives each version its own results, as a transform does. */
const COUNTING_KINDS = STATEFUL_KINDS.filter((kind) => kind !== 'join');

export interface Downstream {
  /** The name of the first stateful step that the records reach. */
  readonly statefulStep: string | null;
  /** Likewise, the first one in which an updated row would count twice. */
  readonly countingStep: string | null;
  /** A step or a sink holds rows of the table, which become outdated if a migration changes them. */
  readonly holdsRows: boolean;
  /** The records reach no stateful step, and only sinks that keep the last result of each key. */
  readonly onlyUpserts: boolean;
  /**
   * How many of the sinks that the records reach are mirrors. It is `all` if `isQueryTable`, since
   * a query keeps its own copy.
   */
  readonly mirrors: 'none' | 'some' | 'all';
  /** Only queries read the source, and they hold the table's current rows. */
  readonly isQueryTable: boolean;
  /** Python steps read it as a table, which holds its current rows and withdraws their results. */
  readonly isPythonTable: boolean;
  /** A stage with a query reads the source, so the snapshot is one transaction. */
  readonly isQueried: boolean;
  /**
   * The columns that queries read, with the types that they were compiled for; null if no query
   * depends on the source.
   */
  readonly queriedColumns: FieldTypes | null;
  /** The only columns whose migrations matter; null if all do. */
  readonly readColumns: readonly string[] | null;
  /**
   * For each query, those columns with the types in which it holds them. The user may have declared
   * wider ones.
   */
  readonly heldColumns: readonly FieldTypes[];
  /** A query would show a column that the table gains, as with `SELECT *`, so that migration matters too. */
  readonly showsNewColumns: boolean;
  /** A query reads the rows with `*` after concurrent filters, so it takes whatever columns they have. */
  readonly isCopiedByQuery: boolean;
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
  /** A mirror has columns, unlike a topic or a file of JSON. */
  readonly hasTableMirror: boolean;
  /** A mirror without a key finds each row by all of its old values. */
  readonly hasKeylessMirror: boolean;
  /** A mirror in the same kind of database has the columns of the table, so it may follow their SQL types. */
  readonly needsSqlTypes: boolean;
}

export function downstreamOf(job: Pick<JobPlan, 'id' | 'spec'>, source: number): Downstream {
  const statefulStep = firstStatefulStep(job.spec, source, STATEFUL_KINDS);
  const sinks = sinksOf(job).filter((output) => originOf(output).sources.includes(source));
  const queries = useByQueries(job.spec, source);
  return {
    statefulStep,
    countingStep: firstStatefulStep(job.spec, source, COUNTING_KINDS),
    isPythonTable: firstStatefulStep(job.spec, source, ['table']) !== null,
    holdsRows: statefulStep !== null || sinks.some(({ sink }) => isUpsert(sink) || isMirror(sink)),
    onlyUpserts: statefulStep === null && sinks.every(({ sink }) => isUpsert(sink)),
    mirrors: queries.isQueryTable ? 'all' : mirrorsAmong(sinks),
    hasTableMirror: sinks.some(({ sink }) => isMirror(sink) && !sink.ofQuery && isTable(sink)),
    hasKeylessMirror: sinks.some(({ sink }) => isKeylessMirror(sink)),
    needsSqlTypes: sinks.some(({ sink }) => copiesSqlTypes(sink, job.spec.sources[source])),
    ...queries,
  };
}

function isMirror(sink: SinkSpec): boolean {
  return sink.apply === true;
}

/** A sink after a query does not count, because its key is that of the results, not of the table. */
function isKeylessMirror(sink: SinkSpec): boolean {
  return isMirror(sink) && !sink.ofQuery && sink.keyBy[0] === NO_FIELD;
}

/** `mirrored` holds the table's column definitions. A mirror has it only if no step precedes it. */
function copiesSqlTypes(sink: SinkSpec, source: SourceSpec): boolean {
  return sink.mirrored !== undefined && sink.connector?.kind === source.connector?.kind;
}

function mirrorsAmong(sinks: ReturnType<typeof sinksOf>): Downstream['mirrors'] {
  const mirrorCount = sinks.filter(({ sink }) => isMirror(sink)).length;
  if (mirrorCount === 0) return 'none';
  return mirrorCount < sinks.length ? 'some' : 'all';
}

/** The members of `Downstream` that describe the queries which read the source. */
function useByQueries(spec: JobSpec, source: number) {
  const isQueryTable = isTableOfQuery(spec, source);
  const inputs = queryInputs(spec, source);
  const readers = inputs.filter(({ query, name }) => query.reads[name] !== undefined);
  const inserts = inputs.filter(({ query, name }) => query.inserts?.includes(name));
  const lookups = inputs.filter(({ query, name }) => query.lookups?.includes(name));
  const isTimed = inputs.some(({ query, name }) => query.timedChanges?.includes(name));
  // Both sides of a lookup need their commits, so every table of such a query counts.
  const feedsLookup = readers.some(({ query }) => query.lookups !== undefined);
  const columnsByQuery = readers.map(({ query, name }) => query.reads[name]);
  const queriedColumns: FieldTypes | null =
    readers.length === 0 ? null : Object.assign({}, ...columnsByQuery);
  const queriedNames = Object.keys(queriedColumns ?? {});
  const keys = inputs.map(({ query, name }) => query.identities?.[name]);
  return {
    isQueryTable,
    isQueried: stagesReading(spec, source).some((stage) => queriesOf(spec, stage).length > 0),
    queriedColumns,
    readColumns: isQueryTable && queriedNames.length > 0 ? queriedNames : null,
    showsNewColumns: inputs.some(({ query, name }) => query.showsNewColumns?.includes(name)),
    heldColumns: readers.map(heldTypes),
    isCopiedByQuery: inputs.some(({ query, name }) => query.copiedSources?.includes(name)),
    queriedKeys: keys.filter((key) => key !== undefined),
    needsCommits: feedsLookup || isTimed,
    lookedUpBy: lookups.map(({ query }) => query),
    migrations: lookups.map(({ query, name }) => query.migrations?.[name]),
    insertReaders: inserts.map(({ query }) => query),
    hasInsertReader: inserts.length > 0,
    hasOnlyInsertReaders: isQueryTable && inserts.length === readers.length,
  };
}

/** A query, and the name by which its file knows the source. The query may not read it. */
interface QueryInput {
  readonly query: StoredQuery;
  readonly name: string;
}

/** Lists the queries of each stage that has the source as an input. */
function queryInputs(spec: JobSpec, source: number): QueryInput[] {
  const found: QueryInput[] = [];
  for (const { part } of spec.stages) {
    const inputs = part?.inputs.filter(({ numbers }) => numbers.includes(source)) ?? [];
    for (const query of queriesOf(spec, { part })) {
      for (const input of inputs) found.push({ query, name: input.source });
    }
  }
  return found;
}

/** The types in which a query holds the columns that it reads. */
function heldTypes({ query, name }: QueryInput): FieldTypes {
  return { ...query.reads[name], ...query.declaredNumbers?.[name] };
}

function stagesReading({ stages }: JobSpec, source: number): JobSpec['stages'] {
  // Stages are numbered from 1.
  return sourceReaders(stages, source).map((number) => stages[number - 1]);
}

/** Whether only queries read the changes of a source, so that they hold its current rows. */
function isTableOfQuery(spec: JobSpec, source: number): boolean {
  // With `envelope`, each record is a change, `{ op, before, after }`, rather than a plain row.
  const sendsChanges = spec.sources[source].connector?.options.envelope === true;
  if (!sendsChanges) return false;
  return stagesReading(spec, source).every(({ part }) => {
    const name = part?.inputs.find(({ numbers }) => numbers.includes(source))?.source ?? '';
    const readers = part?.details?.filter(({ inputs }) => inputs.includes(name)) ?? [];
    // A table clock is a step that only keeps the watermark for `timed()`. It belongs to its query.
    const clocks = queriesOf(spec, { part }).flatMap(({ tableClocks = [] }) => tableClocks);
    const areQueries = readers.every((step) => step.kind === 'sql' || clocks.includes(step.name));
    const goesToSink = part?.outputs.some(({ after }) => after === name);
    return readers.length > 0 && areQueries && !goesToSink;
  });
}

/** Follows the source's records through the stages, and through the steps within Python stages. */
function firstStatefulStep(spec: JobSpec, source: number, kinds: readonly string[]): string | null {
  const { stages } = spec;
  // A stage comes after its inputs.
  const numbers = new Set(sourceReaders(stages, source));
  for (let stage = 1; stage <= stages.length; stage++) {
    if (inputsOf(stages, stage).some((input) => numbers.has(input))) numbers.add(stage);
  }
  const reachedStages = stages.filter((_, i) => numbers.has(i + 1));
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
      if (stateful || kinds.includes(kind)) return name;
      reached.add(`${part.of}/${name}`);
    }
  }
  return null;
}
