/**
 * Reads and writes the YAML of a schema file (`schema-file.ts`):
 *
 *   sources:
 *     orders:
 *       format: csv
 *       delimiter: ';'
 *       columns:
 *         id: BIGINT  # the rule that chose this type
 */
import { fault } from '../core/index.ts';
import { BEFORE_QUOTES } from '../tuples/index.ts';
import { isEncoding, SKIP_MAX } from './endpoint-schemas.ts';
import { type DraftEntry, SCHEMA_FORMATS, type SchemaEntry, schemaOption } from './schema-file.ts';
import { openYaml, type YamlText, yamlValue } from './yaml-text.ts';

const HEADING = [
  '# The formats and types of the sources of a job. Edit this file, and pass it with --schema.',
  '# See `rainstorm help schema-files`.',
];
/** Comments are aligned, except after a longer line. */
const COMMENT_COLUMN_MAX = 48;

export function formatSchemaFile(entries: readonly DraftEntry[]): string {
  const sources = entries.length === 0 ? 'sources: {}' : 'sources:';
  return [...HEADING, sources, ...entries.flatMap(entryLines), ''].join('\n');
}

function entryLines({ name, format, options, columns }: DraftEntry): string[] {
  const settings = { ...(format && { format }), ...options };
  const lines = [
    `  ${yamlValue(name)}:`,
    ...Object.entries(settings).map(([option, value]) => optionLine(option, value)),
  ];
  if (columns === undefined) return lines;
  if (columns === 'auto') return [...lines, '    columns: auto'];
  const typed = columns.map(({ name, type }) => `      ${yamlValue(name)}: ${yamlValue(type)}`);
  const lengths = typed.map(({ length }) => length);
  const width = Math.max(0, ...lengths.filter((length) => length <= COMMENT_COLUMN_MAX));
  const commented = typed.map((line, i) => `${line.padEnd(width)}  # ${columns[i].rule}`);
  return [...lines, '    columns:', ...commented];
}

function optionLine(option: string, value: DraftEntry['options'][string]): string {
  const line = `    ${option}: ${yamlValue(value)}`;
  const needsComment = option === 'delimiter' && String(value).endsWith(BEFORE_QUOTES);
  return needsComment ? `${line}  # spaces are skipped only before an opening quote` : line;
}

interface SchemaText {
  readonly path: string;
  readonly yaml: YamlText;
}

/** The entries, sorted by name, because their order means nothing. @throws SCHEMA_FILE_INVALID */
export function parseSchemaFile(text: string, path: string): SchemaEntry[] {
  const remedy = 'write one with `rainstorm plan --write-schema`';
  const yaml = openYaml(text, `the file is empty; ${remedy}`);
  for (const { line, says } of yaml.mistakes)
    throw fault('SCHEMA_FILE_INVALID', { path, line, problem: says });
  const file = { path, yaml };
  const { sources, ...others } = isMap(yaml.value) ? yaml.value : { sources: null };
  if (!isMap(sources)) throw invalid(file, [], `a schema file has the map 'sources'; ${remedy}`);
  for (const key of Object.keys(others))
    throw invalid(file, [key], `the key '${key}' is unknown; indent each entry below 'sources'`);
  const names = Object.keys(sources).sort();
  return names.map((name) => parseEntry(file, name, sources[name]));
}

function parseEntry(file: SchemaText, name: string, entry: unknown): SchemaEntry {
  const at = ['sources', name];
  if (!isMap(entry)) throw invalid(file, at, `${name} must be a map, such as { format: csv }`);
  const { format: given, columns, ...rest } = entry;
  const format = SCHEMA_FORMATS.find((known) => known === given);
  if (format === undefined && given !== undefined)
    throw invalid(file, [...at, 'format'], `format must be one of ${SCHEMA_FORMATS.join(', ')}`);
  const options = Object.entries(rest).map(([option, value]) => {
    const problem = optionProblem(option, value);
    if (problem !== null) throw invalid(file, [...at, option], problem);
    return [option, schemaOption.parse(value)];
  });
  return {
    name,
    ...(format && { format }),
    options: Object.fromEntries(options),
    ...(columns !== undefined && { columns: parseColumns(file, [...at, 'columns'], columns) }),
  };
}

function optionProblem(option: string, value: unknown): string | null {
  if (isMap(value)) return `${option} cannot be a map; list the types below 'columns'`;
  if (!schemaOption.safeParse(value).success)
    return `${option} must be a string, a whole number, true, false or a list of strings; put signs and numeric names in quotes`;
  if (option === 'skip' && !(Number(value) >= 0 && Number(value) <= SKIP_MAX))
    return `skip must be a number of lines from 0 to ${SKIP_MAX}`;
  if (option === 'encoding' && !isEncoding(String(value)))
    return `the encoding ${value} is unknown; use one such as utf-8, utf-16le or windows-1252`;
  return null;
}

function parseColumns(file: SchemaText, at: string[], columns: unknown): SchemaEntry['columns'] {
  if (columns === 'auto') return columns;
  if (!isMap(columns) || Object.keys(columns).length === 0)
    throw invalid(file, at, 'columns must map names to SQL types, as in { id: BIGINT }');
  return file.yaml.keysOf(at).map((name) => {
    const type = columns[name];
    if (typeof type === 'string') return [name, type];
    const problem = `the column ${name} needs a SQL type, such as VARCHAR or 'STRUCT(id BIGINT)'`;
    throw invalid(file, [...at, name], problem);
  });
}

function invalid({ path, yaml }: SchemaText, at: readonly string[], problem: string): Error {
  const { line } = yaml.placeOf(at.slice(0, -1), at.at(-1));
  return fault('SCHEMA_FILE_INVALID', { path, line, problem });
}

function isMap(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}
