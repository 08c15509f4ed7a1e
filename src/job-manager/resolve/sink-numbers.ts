/**
 * A numeric column of a sink parses the text that it gets, and would take `1.200` for a fraction.
 * So a CSV column that reaches one has its decimal commas converted, even if it is text.
 */
import type { TableFindings } from '../../connectors/index.ts';
import {
  isTable,
  isTextColumn,
  type JobSpec,
  parseType,
  type SinkSpec,
  type SourceSpec,
  sinkSpecs,
  withSinks,
} from '../../job/index.ts';

const NUMBER_KIND = /^(?:u?int\d+|integer|float|double|decimal)$/;

/** The numeric columns of a sink's table, or among its `types`, in lower case. */
export function numbersOf({ connector, types = {} }: SinkSpec): string[] {
  const { numbers = [] } = (connector?.checked ?? {}) as TableFindings;
  const declared = Object.keys(types).filter((name) =>
    NUMBER_KIND.test(parseType(types[name])?.kind ?? ''),
  );
  return [...numbers, ...declared].map((name) => name.toLowerCase());
}

/** Whether those columns may affect how the job's queries read their sources. */
export function dependsOnNumbers(spec: JobSpec): boolean {
  if (spec.queries === undefined || sinkSpecs(spec).flatMap(numbersOf).length === 0) return false;
  const mayKeepText = spec.sources.some((source) => source.textColumns ?? source.checksDecimals);
  return mayKeepText || spec.queries.some(({ infersJson }) => infersJson);
}

/** Has a source with `decimal: ','` convert these columns, even if they have mostly words. */
export function withParsedColumns(source: SourceSpec, names: readonly string[]): SourceSpec {
  const { checksDecimals: sampled, decimal, header } = source;
  if (sampled?.texts === undefined || typeof header !== 'object') return source;
  const gained = sampled.texts.filter((name) => names.includes(name.toLowerCase()));
  const texts = sampled.texts.filter((name) => !gained.includes(name));
  const parsed = sampled.parsed && [...new Set([...sampled.parsed, ...names])];
  const converted = new Set([...(typeof decimal === 'string' ? [] : decimal), ...gained]);
  return {
    ...source,
    ...(gained.length > 0 && { decimal: header.filter((name) => converted.has(name)) }),
    checksDecimals: { ...sampled, texts, ...(parsed && { parsed }) },
  };
}

/** For a job without a query, whose columns are matched by name. A query traces its own. */
export function withSinkNumbers(checked: JobSpec): JobSpec {
  const spec = withKnownNumbers(checked);
  const names = sinkSpecs(spec).flatMap(numbersOf);
  if (spec.queries !== undefined || names.length === 0) return spec;
  return { ...spec, sources: spec.sources.map((source) => withParsedColumns(source, names)) };
}

/** Release 1.0.0 did not look for numeric columns, and its jobs keep reading their sources as they began. */
export function warningsOfUnknownNumbers(spec: JobSpec): string[] {
  const columns = spec.sources.flatMap(unconvertedColumns);
  if (columns.length === 0) return [];
  const texts = columns.join(', ');
  const parsesOne = (sink: SinkSpec): boolean =>
    columns.some((name) => numbersOf(sink).includes(name.toLowerCase()));
  const problem = `${spec.name} began with release 1.0.0, and converts no decimal commas in ${texts}`;
  return sinkSpecs(spec)
    .filter((sink) => hasUnknownNumbers(sink) || (sink.types !== undefined && parsesOne(sink)))
    .map(
      ({ file }) =>
        `warning: ${problem}; if ${file} stores such a column as a number, 1.200 becomes 1.2, so load the rows again with --restart`,
    );
}

/** Records that a table has no numeric columns, where that warning would otherwise apply. */
function withKnownNumbers(spec: JobSpec): JobSpec {
  if (warningsOfUnknownNumbers(spec).length === 0) return spec;
  const sinks = sinkSpecs(spec).map((sink) => {
    if (sink.connector === undefined || !hasUnknownNumbers(sink)) return sink;
    const checked = { ...(sink.connector.checked as TableFindings), numbers: [] };
    return { ...sink, connector: { ...sink.connector, checked } };
  });
  return withSinks(spec, sinks);
}

function hasUnknownNumbers(sink: SinkSpec): boolean {
  const { numbers, isNew } = (sink.connector?.checked ?? {}) as TableFindings;
  return isTable(sink) && numbers === undefined && !isNew;
}

/** Those that are declared as text, and those that had mostly words. */
function unconvertedColumns(source: SourceSpec): string[] {
  const listed = typeof source.decimal === 'string' ? [] : source.decimal.map(String);
  const declared = listed.filter((name) => isTextColumn(source, name));
  return [...declared, ...(source.checksDecimals?.texts ?? [])];
}
