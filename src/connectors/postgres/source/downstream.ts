/** What the job does with the records of a source, as far as its graph declares it. */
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
  stepsOfFile,
} from '../../../job/index.ts';

/** The kinds of Python steps whose results depend on earlier records. */
const STATEFUL_KINDS = ['aggregate', 'process', 'unique', 'join', 'sql'];
const STATELESS_KINDS = ['filter', 'transform', 'batch'];

export interface Downstream {
  /** The name of the first stateful step that the records reach. */
  readonly statefulStep: string | null;
  /** They reach no stateful step, and only sinks that keep the last result of each key. */
  readonly onlyUpserts: boolean;
  /** How many of the sinks that they reach mirror the table, with `apply`. A query keeps its own mirror. */
  readonly mirrors: 'none' | 'some' | 'all';
  /** Only queries read them, and hold the table's current rows. */
  readonly isQueryTable: boolean;
  /** A stage with a query reads them, so the snapshot is one transaction. */
  readonly isQueried: boolean;
  /** Those that queries read, with the types that they were compiled for; null if no query depends on the source. */
  readonly queriedColumns: FieldTypes | null;
  /** For each query, those columns with the types in which it holds them. The user may have declared wider ones. */
  readonly heldColumns: readonly FieldTypes[];
  /** The key by which each query finds an old row. It is empty if the query needs the whole row. */
  readonly queriedKeys: readonly (readonly string[])[];
  /** A query with `lookup()` or `timed()` reads them, so each change needs the position of its commit. */
  readonly needsCommits: boolean;
  /** The queries that read them in `lookup()`, and the option `migration` that each has for the table. */
  readonly lookedUpBy: readonly StoredQuery[];
  readonly migrations: readonly ('old' | 'new' | undefined)[];
  readonly insertReaders: readonly StoredQuery[];
  /** A query takes only the inserts, and would take the rows of a new copy for further ones. */
  readonly hasInsertReader: boolean;
  /** Nothing else reads them, so no result depends on the rows that the table has kept. */
  readonly hasOnlyInsertReaders: boolean;
  /** A mirror without a key finds each row by all of its old values. */
  readonly hasKeylessMirror: boolean;
  /** A mirror in PostgreSQL has the columns of the table, so it may follow their SQL types. */
  readonly needsSqlTypes: boolean;
}

export function downstreamOf(job: Pick<JobPlan, 'id' | 'spec'>, source: number): Downstream {
  const statefulStep = firstStatefulStep(job.spec, source);
  const sinks = sinksOf(job).filter((output) => originOf(output).sources.includes(source));
  const onlyUpserts = statefulStep === null && sinks.every(({ sink }) => isUpsert(sink));
  const applying = sinks.filter(({ sink }) => sink.apply === true).length;
  const isQueryTable = isTableOfQuery(job.spec, source);
  const mirrors = isQueryTable
    ? 'all'
    : applying === 0
      ? 'none'
      : applying < sinks.length
        ? 'some'
        : 'all';
  const isQueried = sourceReaders(job.spec.stages, source).some(
    (stage) => queriesOf(job.spec, job.spec.stages[stage - 1]).length > 0,
  );
  const read = ofQueries(job.spec, source, ({ reads }) => reads);
  const queriedColumns = read.length === 0 ? null : Object.assign({}, ...read);
  const heldColumns = ofQueries(job.spec, source, heldTypes);
  const queriedKeys = ofQueries(job.spec, source, ({ identities = {} }) => identities);
  const withLookups = ofQueries(job.spec, source, ({ reads, lookups }) => (lookups ? reads : {}));
  const withInserts = queriesListing(job.spec, source, 'inserts');
  const lookups = queriesListing(job.spec, source, 'lookups');
  const isTimed = queriesListing(job.spec, source, 'timedChanges').length > 0;
  const needsCommits = withLookups.length > 0 || isTimed;
  const hasInsertReader = withInserts.length > 0;
  const queries = {
    isQueryTable,
    isQueried,
    queriedColumns,
    heldColumns,
    queriedKeys,
    needsCommits,
    lookedUpBy: lookups.map(({ query }) => query),
    migrations: lookups.map(({ query, name }) => query.migrations?.[name]),
    insertReaders: withInserts.map(({ query }) => query),
    hasInsertReader,
    hasOnlyInsertReaders: isQueryTable && withInserts.length === read.length,
  };
  const hasKeylessMirror = sinks.some(
    ({ sink }) => sink.apply && !sink.ofQuery && sink.keyBy[0] === NO_FIELD,
  );
  const needsSqlTypes = sinks.some(
    ({ sink }) => sink.mirrored && sink.connector?.kind === 'postgres',
  );
  return { statefulStep, onlyUpserts, mirrors, hasKeylessMirror, needsSqlTypes, ...queries };
}

/**
 * Whether a new snapshot of the table gives all sinks what its earlier changes have given them. Those that only append
 * are not judged here.
 */
export function needsOnlyCurrentRows(job: Pick<JobPlan, 'id' | 'spec'>, source: number): boolean {
  const { mirrors, isQueryTable, statefulStep, hasInsertReader } = downstreamOf(job, source);
  if (hasInsertReader) return false;
  if (!isQueryTable && (mirrors !== 'all' || statefulStep !== null)) return false;
  return sinkWithHistory(job, source) === undefined;
}

/**
 * What needs the earlier changes of the table, so that a new version cannot start from a snapshot; null if nothing does.
 * Stateless steps may pass the changes on to a query. Only an edit assumes that those treat a snapshot like the changes.
 */
export function needOfHistory(job: Pick<JobPlan, 'id' | 'spec'>, source: number): string | null {
  if (needsOnlyCurrentRows(job, source)) return null;
  if (downstreamOf(job, source).hasInsertReader) return 'the query takes only its inserts';
  const { spec } = job;
  if (spec.sources[source].connector?.options.envelope !== true)
    return 'the job reads each of them as a row';
  const reached = spec.stages.filter(
    ({ protocol }, i) => protocol !== 'none' && sourcesReaching(spec, i + 1).includes(source),
  );
  const of = reached[0].part?.of;
  const other = reached.find(({ part }) => part?.details === undefined || part.of !== of);
  if (of === undefined || other !== undefined)
    return `the stage ${(other ?? reached[0]).name} may depend on them`;
  const sink = sinkWithHistory(job, source);
  return stepWithHistory(spec, of, source) ?? (sink ? `${sink} keeps their results` : null);
}

/** Why the first such step in the written stage `of` needs it. */
function stepWithHistory(spec: JobSpec, of: string, source: number): string | null {
  const inputs = spec.stages.flatMap(({ part }) => (part?.of === of ? part.inputs : []));
  const names = inputs.filter(({ numbers }) => numbers.includes(source)).map((one) => one.source);
  const steps = stepsOfFile(spec.stages, of);
  const reached = new Set(names);
  for (const input of reached) {
    for (const { name, kind, stateful } of steps.filter((step) => step.inputs.includes(input))) {
      const query = spec.queries?.find((one) => one.of === of && one.step === name);
      if (STATELESS_KINDS.includes(kind) && !stateful) reached.add(name);
      else if (query === undefined) return `the state of the step ${name} depends on them`;
      else if (!names.includes(input) && !query.changesOf?.includes(input))
        return `the query ${name} reads the records of the step ${input} as rows, not as changes`;
    }
  }
  return null;
}

/** A sink that keeps the last result of each key, also of rows that the table no longer has. */
function sinkWithHistory(job: Pick<JobPlan, 'id' | 'spec'>, source: number): string | undefined {
  return sinksOf(job).find((output) => {
    const { ofQuery, apply, again } = output.sink;
    const isReplaced = (ofQuery || apply) && again !== 'append';
    return !isReplaced && isUpsert(output.sink) && originOf(output).sources.includes(source);
  })?.sink.file;
}

function heldTypes({ reads, declaredNumbers = {} }: StoredQuery): Record<string, FieldTypes> {
  return Object.fromEntries(
    Object.entries(reads).map(([name, types]) => [name, { ...types, ...declaredNumbers[name] }]),
  );
}

/** What each query has for the source, in one of its records by the names of sources. */
function ofQueries<T>(
  spec: JobSpec,
  source: number,
  pick: (query: StoredQuery) => Readonly<Record<string, T>>,
): T[] {
  return spec.stages.flatMap(({ part }) => {
    const inputs = part?.inputs.filter(({ numbers }) => numbers.includes(source)) ?? [];
    return queriesOf(spec, { part }).flatMap((query) =>
      inputs.map((input) => pick(query)[input.source]).filter((found) => found !== undefined),
    );
  });
}

/** The queries that have the source in one of their lists, each with its name for the source. */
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
    return (
      readers.length > 0 &&
      readers.every((step) => step.kind === 'sql' || clocks.includes(step.name)) &&
      part?.outputs.every(({ after }) => after !== name)
    );
  });
}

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
