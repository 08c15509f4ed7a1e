/**
 * Decides how a sink takes the results of a query: by appending them, or by keeping the latest row for
 * each key.
 *
 * The results of `SELECT city, count(*) ... GROUP BY city` change, so a table or a topic gets upserts by
 * `city`. Such a sink is *maintained*: the job also deletes the rows that leave the result. The key
 * `[NO_FIELD]` has no columns. It is used for a result with a single row, and for a *bag*, whose rows have
 * no key and may repeat.
 */
import { about, fault } from '../../core/index.ts';
import {
  isQueryJob,
  isTable,
  isUpsert,
  type JobSpec,
  keepsState,
  NO_FIELD,
  type QueryResults,
  type SinkSpec,
  traitsOf,
  viewsOf,
  writesParts,
} from '../../job/index.ts';
import { checkArchivedQuery, refusesChanges } from './check-archive.ts';

/** What the check of an output table needs to know about the results. */
function resultShape(spec: JobSpec, sink: SinkSpec, plan: QueryResults) {
  const types = plan.types?.map((type, i) => [plan.columns[i], type]);
  const view = viewsOf(spec.queries).find(({ path }) => path === plan.view);
  return {
    resultColumns: sink.columns.length > 0 ? sink.columns : plan.columns,
    ...(types && { resultTypes: Object.fromEntries(types) }),
    ...(plan.neverNull && { neverNull: plan.neverNull }),
    ...(spec.replaces && { isOfNewVersion: true }),
    ...(view && { view: view.path, resultView: view }),
    ...(view?.server && { isServerView: true as const }),
  };
}

/**
 * A Parquet file without rows has nothing else to take its types from. An archive gets none with text, which may only
 * stand in for the type of an empty column.
 */
export function withQueryTypes(
  sink: SinkSpec,
  types: readonly (readonly [name: string, type: string])[],
): SinkSpec {
  if (sink.format !== 'parquet') return sink;
  const certain = writesParts(sink) ? types.filter(([, type]) => !/\bstring\b/.test(type)) : types;
  return { ...sink, sourceTypes: Object.fromEntries(certain) };
}

/** Completes a sink that gets the results of a query directly. @throws GRAPH_UNSUPPORTED */
export function sinkOfQuery(spec: JobSpec, given: SinkSpec, plan: QueryResults): SinkSpec {
  checkArchivedQuery(given, plan);
  const { upserts, allowsEqualRows } = traitsOf(given);
  const sink = isTable(given) ? { ...given, ...resultShape(spec, given, plan) } : given;
  const takesQueryKey = plan.key !== null && (plan.isKeyOptional !== true || isUpsert(sink));
  const canBeMaintained = upserts && (isTable(sink) || takesQueryKey || sink.keyBy.length > 0);
  const hasKey = plan.key !== null || sink.keyBy.length > 0;
  const needsUpserts =
    !plan.appendOnly || (plan.isMaintained === true && hasKey && !keepsState(spec));
  const keepsLatest = isUpsert(sink) || (needsUpserts && canBeMaintained);
  if (!keepsLatest) return sink;

  const unknown = sink.keyBy.find((name) => !plan.columns.includes(String(name)));
  if (unknown !== undefined && unknown !== NO_FIELD) {
    const problem = `the key of ${sink.file} is '${unknown}', but the query has only ${plan.columns.join(', ')}`;
    throw unsuitableSink(spec, sink, problem);
  }
  const namesNoKey = sink.keyBy.every((name) => name === NO_FIELD);
  const isSingleRow = plan.key?.length === 0 && namesNoKey;
  const isMaintained = canBeMaintained && (needsUpserts || isSingleRow);
  const kept: SinkSpec = {
    ...sink,
    keep: 'last',
    ofQuery: true,
    ...(isMaintained && { isMaintained }),
  };
  const isBag = plan.isBag && allowsEqualRows && sink.again !== 'append';
  if (isBag && namesNoKey) return { ...kept, keyBy: [NO_FIELD], isBag };
  if (sink.keyBy.length > 0) return kept;
  if (plan.key !== null) {
    return { ...kept, keyBy: plan.key.length > 0 ? plan.key : [NO_FIELD] };
  }
  throw unsuitableSink(
    spec,
    sink,
    `${sink.file} needs a key, but no columns of the query identify its rows; select the keys of its tables or the columns of GROUP BY, name unique columns with (key (a, b)) after COPY ... TO or with key= in Python, or write the changes to a file`,
  );
}

/**
 * Completes a sink that gets the changes of a query through Python steps. Its key is not checked against the
 * query's columns, because the steps may add fields.
 * @throws GRAPH_UNSUPPORTED
 */
export function sinkAfterQuery(spec: JobSpec, sink: SinkSpec, plan: QueryResults | null): SinkSpec {
  const isMaintained = traitsOf(sink).upserts;
  const kept = { ...sink, ...(isMaintained && { isMaintained }) };
  if (sink.keyBy.length > 0) return kept;
  if (plan?.key) return { ...kept, keyBy: plan.key.length > 0 ? plan.key : [NO_FIELD] };
  const cause = plan
    ? 'no columns of the query identify its rows'
    : "the columns of the query's input are unknown until rows arrive";
  throw unsuitableSink(
    spec,
    sink,
    `${sink.file} needs a key, but ${cause}; name its fields with key=`,
  );
}

/**
 * Refuses a sink that depends on the plan of a query which cannot be compiled until rows arrive. Only the
 * plan says whether a table or a topic gets rows or upserts, and by which key.
 * @throws GRAPH_UNSUPPORTED
 */
export function checkSinkWithoutPlan(spec: JobSpec, sink: SinkSpec): void {
  const isByKey = traitsOf(sink).upserts;
  if (isUpsert(sink) || !(isByKey || refusesChanges(sink))) return;
  const need = isByKey ? "the key of the query's results" : 'results that never change';
  const option = isQueryJob(spec) ? '--types' : 'types=';
  throw unsuitableSink(
    spec,
    sink,
    `${sink.file} needs ${need}, but the columns of ${isByKey ? 'its' : "the query's"} input are unknown until rows arrive; name the columns that the query reads and declare them with ${option}, or, if a source is empty, start the job once it has rows`,
  );
}

/** The fields of the records that a query writes to `sink`. */
export function fieldsOfQuery(sink: SinkSpec, plan: QueryResults): readonly string[] {
  return plan.appendOnly || isUpsert(sink) ? plan.columns : ['op', 'before', 'after'];
}

function unsuitableSink({ name }: JobSpec, { file }: SinkSpec, problem: string): Error {
  return about(file, fault('GRAPH_UNSUPPORTED', { name, problem }));
}
