/**
 * The first version of a Python file that describes a stream: it counts something, so that it runs at once,
 * and shows where the user's own steps go.
 */
import { TextDecoder } from 'node:util';
import { joinShellWords, type SourceSpec, WRITTEN } from '../job/index.ts';
import { jsonValues } from '../kernels/index.ts';
import { detectCsv, encodingOf, isBlankRow, sampleRows } from '../records/index.ts';

/** Data that the file is for. */
export interface StarterData {
  /** the file that it begins with */
  readonly name: string;
  /** its beginning, unpacked */
  readonly sample: Uint8Array;
  readonly isAll: boolean;
}

/** How the records are read, and a field of them that is worth grouping by. */
interface Grouping {
  /** the call that makes the stream */
  readonly source: string;
  readonly field: string;
  /** what it is in a record, which may lack it */
  readonly value: string;
  /** lines of a source with the values a, b and a in that field, as Python writes them */
  readonly example: string;
  /** the member of the source's only object that has the records as a list */
  readonly list?: string;
}

/** Records that are looked at to find a field worth grouping by. */
const RECORDS = 200;
/** Texts and brackets of JSON. */
const TOKENS = /"[^"\\]*(?:\\.[^"\\]*)*"|[[\]{}]/gs;
const TABLE_NAME = /\.(?:csv|tsv)(?:\.(?:gz|gzip|zst))?$/i;

/** @param file the name of the Python file */
export function starter(file: string, data: StarterData | null): string {
  const text = data === null ? null : textOf(data);
  const grouping = data === null || text === null ? null : groupingOf(data, text);
  const example = data === null ? 'DATA' : joinShellWords([data.name]);
  const call = `python3 ${joinShellWords([file])} ${example}`.replaceAll(/[\\"]/g, '\\$&');
  return grouping === null ? forLines(call) : forRecords(call, grouping);
}

function forLines(call: string): string {
  return `"""Count the lines that start with each word.   ${call}"""
import rainstorm

lines = rainstorm.lines()

@lines.filter
def is_not_blank(line):
    return line.strip() != ''

@lines.transform
def first_word(line):
    return {'word': line.split()[0]}

@lines.aggregate(key='word')
def count(record, total=0):
    return total + 1

lines.run()

def test_count():
    results = lines.test('one two', '', 'one', 'three')
    assert [result['count'] for result in results] == [2, 1]
`;
}

function forRecords(call: string, { source, field, value, example, list }: Grouping): string {
  const name = JSON.stringify(field);
  const spread = `@records.transform
def unnest(document):
    yield from document[${JSON.stringify(list)}]

`;
  return `"""Count the records for each ${field.replaceAll(/[\\"]/g, '')}.   ${call}"""
import rainstorm

records = rainstorm.${source}

${list === undefined ? '' : spread}@records.filter
def has_key(record):
    return ${value} not in ('', None)

@records.aggregate(key=${name})
def count(record, total=0):
    return total + 1

records.run()

def test_count():
    results = records.test(${example})
    assert [result['count'] for result in results] == [2, 1]
`;
}

function textOf({ sample }: StarterData): string | null {
  const encoding = encodingOf(sample);
  return encoding === null ? null : new TextDecoder(encoding).decode(sample);
}

/** null: text without fields. */
function groupingOf(data: StarterData, text: string): Grouping | null {
  return /^\s*[[{]/.test(text) ? inJson(data, text) : inTable(data, text);
}

/** JSON objects, or those in a list of the only one, by a member that all of them have; null: they are none. */
function inJson({ isAll }: StarterData, text: string): Grouping | null {
  const values = jsonValues(Buffer.from(text), isAll, RECORDS);
  const list = values.length < 2 && /^\s*{/.test(text) ? listIn(text) : null;
  const objects = (list?.objects ?? values).map(objectIn).filter((record) => record !== null);
  const names = Object.keys(objects[0] ?? {}).filter((name) =>
    objects.every((record) => Object.hasOwn(record, name) && !(record[name] instanceof Object)),
  );
  const field = fewestValues(names, (name) => objects.map((record) => record[name]));
  if (field === null) return null;
  const records = ['a', 'b', 'a'].map((value) => `{${JSON.stringify(field)}: '${value}'}`);
  const value = `record.get(${JSON.stringify(field)})`;
  const found = { source: 'jsonl()', field, value, example: records.join(', ') };
  if (list === null) return found;
  const { name } = list;
  return { ...found, list: name, example: `{${JSON.stringify(name)}: [${found.example}]}` };
}

/** The first list of objects in the object that `text` begins with, whose end may be missing. */
function listIn(text: string): { readonly name: string; readonly objects: string[] } | null {
  const objects: string[] = [];
  let [depth, begin, isList, name] = [0, 0, false, '""'];
  for (const { 0: token, index } of text.matchAll(TOKENS)) {
    if (token.startsWith('"')) {
      if (depth === 1) name = token;
    } else if (token === '{' || token === '[') {
      depth += 1;
      if (depth === 2) isList = token === '[';
      if (depth === 3) begin = index;
    } else {
      if (depth === 3 && isList && token === '}') objects.push(text.slice(begin, index + 1));
      depth -= 1;
      if (objects.length === RECORDS || (depth < 2 && objects.length > 0)) break;
    }
  }
  return objects.length === 0 ? null : { name: JSON.parse(name), objects };
}

function objectIn(line: string): Readonly<Record<string, unknown>> | null {
  try {
    const value: unknown = JSON.parse(line);
    const isObject = value instanceof Object && !Array.isArray(value);
    return isObject ? (value as Readonly<Record<string, unknown>>) : null;
  } catch {
    return null; // a message between the records, or no JSON at all
  }
}

/** The rows of a table, by one of its columns; null: it is none. */
function inTable({ name, isAll }: StarterData, text: string): Grouping | null {
  const source: SourceSpec = {
    file: name,
    rate: 0,
    follow: false,
    ...WRITTEN.source,
    format: 'csv',
  };
  const { fields } = detectCsv(source, Buffer.from(text), isAll);
  const { header, delimiter } = fields;
  if (!Array.isArray(header) || text.trim() === '') return null;
  if (header.length < 2 && !TABLE_NAME.test(name)) return null;
  let line = 0;
  const rows = sampleRows(text, delimiter, isAll).filter((row) => {
    line += row.lines;
    return line > Number(fields.skip) && !isBlankRow(row);
  });
  const values = (column: string): unknown[] =>
    rows.slice(0, RECORDS).map((row) => row.fields[header.indexOf(column)]);
  const field = fewestValues(header, values) ?? header[0];
  const value = `record[${JSON.stringify(field)}]`;
  const isNamed = header.some((column, place) => column !== String(place));
  if (isNamed) {
    const title = /[",;|\t\n]/.test(field) ? `"${field.replaceAll('"', '""')}"` : field;
    return { source: 'csv()', field, value, example: `${JSON.stringify(title)}, 'a', 'b', 'a'` };
  }
  const rowWith = (cell: string): string =>
    header.map((column) => (column === field ? cell : '')).join(',');
  const example = ['a', 'b', 'a'].map((cell) => `'${rowWith(cell)}'`).join(', ');
  const names = header.map((column) => `'${column}'`).join(', ');
  return { source: `csv(header=[${names}])`, field, value, example };
}

/** The field with the fewest values, but more than one; rather a single one than another for each record. */
function fewestValues(
  names: readonly string[],
  valuesOf: (name: string) => readonly unknown[],
): string | null {
  const worth = names.map((name) => {
    const values = valuesOf(name);
    const { size } = new Set(values);
    if (size === values.length) return Number.POSITIVE_INFINITY;
    return size > 1 ? size : values.length;
  });
  return names[worth.indexOf(Math.min(...worth))] ?? null;
}
