/** Gives each sink that stores types the column types of its sources. `connectors/types/row.ts` applies them by name. */
import { mapLeaves, unambiguous } from '../../connectors/index.ts';
import {
  type DataType,
  DECIMAL_DIGITS_MAX,
  formatType,
  type JobSink,
  type JobSpec,
  namesTable,
  originOf,
  parseType,
  type SinkSpec,
  type SourceSpec,
  sinksOf,
  upstreamOf,
  withSinks,
} from '../../job/index.ts';

/** Columns whose types the stored job may hold. */
const SOURCE_TYPES_MAX = 2000;
const HEX = 'binary(hex)';
const KEEPING_STEPS = ['filter', 'timed', 'union', 'unique'];
const KEEPING_OPERATORS: readonly unknown[] = ['identity', 'filter'];
const WIDER: Partial<Record<DataType['kind'], DataType>> = {
  int8: { kind: 'int64' },
  int16: { kind: 'int64' },
  int32: { kind: 'int64' },
  float: { kind: 'double' },
};

/** @param bundled by stage, the name of its bundled operator */
export function withSourceTypes(
  spec: JobSpec,
  bundled: readonly (string | null)[],
): { readonly spec: JobSpec; readonly notes: string[] } {
  const notes = new Set<string>();
  const sinks = sinksOf({ id: '', spec }).map((output): SinkSpec => {
    const { sink } = output;
    const isTable = sink.format === 'parquet' || namesTable(sink.file);
    if (!isTable && sink.connector?.kind !== 'kafka') return sink;
    if (sink.sourceTypes !== undefined && spec.queries?.length) return sink; // those of its query
    const sources = originOf(output).sources.map((i) => spec.sources[i]);
    const types = commonTypes(sources);
    if (spec.dataFormat === undefined) return withDecimals(sink, types);
    if (types.size === 0) return sink;
    const hasOnlyRows = sources.every(
      (source) => source.types !== undefined && (sink.apply || !source.connector?.options.envelope),
    );
    if (hasOnlyRows && keepsRecords(output, bundled)) {
      return { ...sink, sourceTypes: formatted(types), keepsRecords: true };
    }
    const note = isTable && !spec.queries?.length ? noteOnAmbiguous(sink, sources) : null;
    if (note !== null) notes.add(note);
    // A step may compute larger numbers later, and objects that are stored cannot be widened.
    const isRolling = sink.format === 'parquet' && sink.connector !== undefined;
    for (const [name, type] of isRolling ? types : []) {
      types.set(
        name,
        mapLeaves(type, (leaf) => WIDER[leaf.kind] ?? leaf),
      );
    }
    return { ...sink, sourceTypes: formatted(types) };
  });
  return { spec: withBoundColumns(withSinks(spec, sinks)), notes: [...notes] };
}

/** Only SQLite and a folder can have values of another type than the one that they declare. */
function withBoundColumns(spec: JobSpec): JobSpec {
  if (spec.dataFormat === undefined) return spec;
  const outputs = sinksOf({ id: '', spec });
  const sources = spec.sources.map((source, i) => {
    const isSqlite = source.connector?.kind === 'sqlite';
    if (!isSqlite && source.pattern !== true && source.reload === undefined) return source;
    const sinks = outputs.filter((output) => originOf(output).sources.includes(i));
    const boundColumns = Object.entries(source.types ?? {})
      .slice(0, SOURCE_TYPES_MAX)
      .filter(
        ([name, type]) =>
          (!isSqlite || type === HEX) &&
          (spec.queries?.length || sinks.some(({ sink }) => decodes(sink, name))),
      )
      .map(([name]) => name);
    return boundColumns.length === 0 ? source : { ...source, boundColumns };
  });
  return { ...spec, sources };
}

/** After a step, base64 and counts of a unit are decoded only for a column that already has such a type. */
function decodes(sink: SinkSpec, name: string): boolean {
  const { sourceTypes = {}, types = {}, columns } = sink;
  const isSelected =
    columns.length === 0 || columns.some((path) => `${path}.`.startsWith(`${name}.`));
  if (!isSelected || !Object.hasOwn(sourceTypes, name)) return false;
  if (sink.keepsRecords || sourceTypes[name] === HEX) return true;
  const mayHaveColumn = sink.format !== 'parquet' || Object.hasOwn(types, name);
  return mayHaveColumn && ambiguousColumns({ [name]: sourceTypes[name] }).length > 0;
}

/** Whether every stage before the sink is declared to pass records on as they are. */
export function keepsRecords(output: JobSink, bundled: readonly (string | null)[]): boolean {
  const { spec, stage } = output;
  const { steps } = originOf(output);
  if (steps !== null) return steps.every((kind) => KEEPING_STEPS.includes(kind));
  return [...upstreamOf(spec.stages, stage), stage].every((number) => {
    if (number < 1) return true;
    const { protocol, type, part } = spec.stages[number - 1];
    if (protocol === 'none' || KEEPING_OPERATORS.includes(bundled[number - 1])) return true;
    if (protocol === 'text') return type === 'filter';
    return part?.details?.every(({ kind }) => KEEPING_STEPS.includes(kind)) === true;
  });
}

/** The columns whose types a step that replaces records would hide. */
export function ambiguousColumns(types: SourceSpec['types']): string[] {
  return [...commonTypes([{ types }])].flatMap(([name, type]) =>
    unambiguous(type) === type ? [] : [name],
  );
}

/** A name that has different types in two sources has none. */
function commonTypes(sources: readonly Pick<SourceSpec, 'types'>[]): Map<string, DataType> {
  const texts = new Map<string, string>();
  for (const [name, text] of sources.flatMap(({ types = {} }) => Object.entries(types))) {
    texts.set(name, (texts.get(name) ?? text) === text ? text : '');
  }
  const types = [...texts].flatMap(([name, text]) => {
    const type = parseType(text);
    return type === null ? [] : [[name, type] as const];
  });
  return new Map(types.slice(0, SOURCE_TYPES_MAX));
}

function formatted(types: Iterable<readonly [string, DataType]>): Record<string, string> {
  return Object.fromEntries(Array.from(types, ([name, type]) => [name, formatType(type)]));
}

/** Nodes of data format 3 know only these. */
function withDecimals(sink: SinkSpec, types: ReadonlyMap<string, DataType>): SinkSpec {
  const decimals = [...types].filter(
    ([, type]) => type.kind === 'decimal' && (type.precision ?? Infinity) <= DECIMAL_DIGITS_MAX,
  );
  const applies = sink.format === 'parquet' && decimals.length > 0;
  return applies ? { ...sink, sourceTypes: formatted(decimals) } : sink;
}

function noteOnAmbiguous(
  { columns, types = {} }: SinkSpec,
  sources: readonly SourceSpec[],
): string | null {
  const names = sources
    .flatMap((source) => (source.typed ? [] : ambiguousColumns(source.types)))
    .filter(
      (name) => !Object.hasOwn(types, name) && (columns.length === 0 || columns.includes(name)),
    );
  if (names.length === 0) return null;
  const listed = [...new Set(names)].map((name) => `'${name}'`).join(', ');
  return `the steps get the bytes or durations in ${listed} as base64 text or integers, which a new output column stores as such; to keep their types, read the source with typed=True`;
}
