/**
 * Divides a batch of results among Hive partitions. As in Hive, a partition column is stored only in the name of its
 * folder: pyarrow refuses a table whose files have the column too, unless it has guessed the same type from the names.
 *
 *   {"id":1,"day":"mon"}   ->   day=mon/   {"id":1}
 *
 * A query logs the row groups of each partition in puts of their own, and such a put is assigned as a whole.
 */
import type { SinkSpec } from '../../job/index.ts';
import { FieldCursor, skipSpace } from '../../kernels/index.ts';
import type { Rejection } from '../destination.ts';
import { isConstant, jsonReader } from '../parquet/logged-groups.ts';
import { groupsIn, type Results } from '../parquet/logged-results.ts';
import { partitionFolder } from '../paths/partitions.ts';
import type { TypeRun } from '../result-block.ts';
import { RowReader } from '../types/row.ts';

const [TAB, LF, COMMA, OPEN_OBJECT, CLOSE_OBJECT] = Buffer.from('\t\n,{}');
/** Results that are divided without yielding to the event loop. */
const RESULTS_AT_ONCE = 8192;
/** No user sees this, because delivery then decodes the row groups and tries again. */
const SEVERAL_PARTITIONS = { problem: 'its row groups may belong to several partitions' };

export interface Partitioned {
  /** All results in their order, without the partition columns. */
  readonly results: Results;
  /** For the path of each partition, which ends with a slash: the indexes of its results. */
  readonly partitions: ReadonlyMap<string, readonly number[]>;
  /** If there are any, the other members are incomplete. */
  readonly rejections: readonly Rejection[];
  /** The partition columns that some result lacks. It counts as null there. */
  readonly missing: ReadonlySet<string>;
}

/** The settings for the content of the parts. */
export function withoutPartitionColumns(sink: SinkSpec): SinkSpec {
  const { partitionBy, columns, header, types } = sink;
  if (partitionBy === undefined) return sink;
  const isStored = (name: string): boolean => !partitionBy.includes(name);
  const storedTypes = Object.entries(types ?? {}).filter(([name]) => isStored(name));
  const inputHeaders = header?.inputHeaders?.map((names) => names.filter(isStored));
  return {
    ...sink,
    columns: columns.filter(isStored),
    header: header && { ...header, columns: header.columns.filter(isStored), inputHeaders },
    types: Object.fromEntries(storedTypes),
  };
}

/** @param pathProblem why a partition cannot have this path; null if it can */
export async function partition(
  given: Results,
  sink: SinkSpec,
  pathProblem: (path: string) => string | null,
): Promise<Partitioned> {
  const splitter = new RecordSplitter(sink, given.lines().length);
  const partitions = new Map<string, number[]>();
  const rejections: Rejection[] = [];
  const starts = new Int32Array(given.count + 1);
  const putsWithGroups = new Set<number>();
  let run = 0;
  for (let index = 0; index < given.count; index++) {
    if (index % RESULTS_AT_ONCE === 0) await new Promise((resolve) => setImmediate(resolve));
    while (given.typeRuns[run].to <= index) run += 1;
    const { types, encoding } = given.typeRuns[run];
    let record: Buffer | null = given.at(index);
    if (encoding === 'parquet') {
      putsWithGroups.add(index);
      record = sharedValues(given, { from: index, to: index + 1, types }, sink.partitionBy);
    }
    const found = record === null ? SEVERAL_PARTITIONS : splitter.split(record, types);
    starts[index + 1] = splitter.length;
    if (typeof found !== 'string') {
      rejections.push({ index, reason: found.problem });
      continue;
    }
    const known = partitions.get(found);
    const problem = known === undefined ? pathProblem(found) : null;
    if (problem !== null) rejections.push({ index, reason: `its partition ${problem}` });
    else if (known === undefined) partitions.set(found, [index]);
    else known.push(index);
  }
  const { text, missing } = splitter;
  const results: Results = {
    count: given.count,
    typeRuns: given.typeRuns,
    omitted: sink.partitionBy,
    at: (index) =>
      putsWithGroups.has(index)
        ? given.at(index)
        : text.subarray(starts[index], starts[index + 1] - 1),
    lines: (from = 0, to = given.count) => text.subarray(starts[from], starts[to]),
  };
  return { results, partitions, rejections, missing };
}

/** The named columns of a put with row groups, as a JSON object. Null unless all its rows agree in them. */
function sharedValues(
  results: Results,
  put: TypeRun,
  names: readonly string[] = [],
): Buffer | null {
  let shared: Buffer | null = null;
  for (const group of groupsIn(results, put)) {
    const columns = group.columns.filter(({ name }) => names.includes(name));
    const firstRow = jsonReader(columns)();
    shared ??= firstRow;
    if (!columns.every(isConstant) || !firstRow.equals(shared)) return null;
  }
  return shared;
}

/** The results with these rising indexes. */
export function selection(all: Results, indexes: readonly number[]): Results {
  const typeRuns: TypeRun[] = [];
  let run = 0;
  for (const [place, index] of indexes.entries()) {
    while (all.typeRuns[run].to <= index) run += 1;
    const { types, encoding } = all.typeRuns[run];
    const last = typeRuns.at(-1);
    const continuesRun = last?.types === types && last.encoding === encoding;
    if (continuesRun) typeRuns[typeRuns.length - 1] = { ...last, to: place + 1 };
    else typeRuns.push({ ...all.typeRuns[run], from: place, to: place + 1 });
  }
  return {
    count: indexes.length,
    typeRuns,
    omitted: all.omitted,
    at: (place) => all.at(indexes[place]),
    lines: (from = 0, to = indexes.length) =>
      Buffer.concat(indexes.slice(from, to).map((index) => all.lines(index, index + 1))),
  };
}

/** Spark recognizes only this form of a timestamp, and DuckDB compares the name with a literal as text. */
function inSqlForm(timestamp: string): string {
  return timestamp.replace('T', ' ').replace(/(?:Z|\+00:00)$/, '+00');
}

interface Refused {
  readonly problem: string;
}

/** Copies JSON objects to `text`, a line each, without their partition columns. */
class RecordSplitter {
  readonly text: Buffer;
  length = 0;
  readonly missing = new Set<string>();
  readonly #columns: readonly string[];
  readonly #rows: RowReader;
  /** The types that were reported for the previous record. */
  #types = '';
  readonly #cursor = new FieldCursor();
  /** The members of the previous record, which the next one usually repeats. `column` is -1 for a stored one. */
  readonly #members: { readonly spelling: Buffer; readonly column: number }[] = [];
  /** For each column, the folder of each JSON value since the types changed. */
  readonly #folders: Map<string, string>[];

  /** @param bytes of all records, with their line feeds */
  constructor(sink: SinkSpec, bytes: number) {
    this.#columns = sink.partitionBy ?? [];
    this.#rows = new RowReader(sink);
    this.#folders = this.#columns.map(() => new Map());
    this.text = Buffer.alloc(bytes);
  }

  /** Copies a record, and returns the path of its partition. */
  split(record: Buffer, types: string): string | Refused {
    if (types !== this.#types) for (const folders of this.#folders) folders.clear();
    this.#types = types;
    const values = this.#copy(record);
    if (values === null) return { problem: 'a partitioned sink needs a JSON object with fields' };
    let path = '';
    for (const [column, name] of this.#columns.entries()) {
      if (values[column] === undefined) this.missing.add(name);
      const folder = this.#folderOf(column, values[column] ?? 'null');
      if (typeof folder !== 'string') return folder;
      path += `${folder}/`;
    }
    return path;
  }

  /** Returns the JSON of each partition column; null unless `record` is an object. */
  #copy(record: Buffer): (string | undefined)[] | null {
    const start = skipSpace(record, 0, record.length);
    if (record[start] !== OPEN_OBJECT) return null;
    const { text } = this;
    const cursor = this.#cursor.open(record, start, record.length);
    const values: (string | undefined)[] = [];
    let end = this.length;
    text[end++] = OPEN_OBJECT;
    for (let member = 0; cursor.next(this.#members[member]?.spelling); member++) {
      if (!cursor.isExpected) {
        const spelling = record.subarray(cursor.nameAt, cursor.nameEnd);
        const column = this.#columns.indexOf(JSON.parse(spelling.toString()));
        this.#members[member] = { spelling, column };
      }
      const { column } = this.#members[member];
      if (column >= 0) {
        values[column] = record.toString('utf8', cursor.at, cursor.end);
        continue;
      }
      if (end > this.length + 1) text[end++] = COMMA;
      // A query marks JSON's null with a tab after it (`types/row.ts`).
      const valueEnd = record[cursor.end] === TAB ? cursor.end + 1 : cursor.end;
      end += record.copy(text, end, cursor.nameAt, valueEnd);
    }
    if (!cursor.isClosed) return null;
    text[end++] = CLOSE_OBJECT;
    text[end++] = LF;
    this.length = end;
    return values;
  }

  #folderOf(column: number, json: string): string | Refused {
    const known = this.#folders[column].get(json);
    if (known !== undefined) return known;
    const name = this.#columns[column];
    if (json.startsWith('{') || json.startsWith('['))
      return { problem: `the partition column '${name}' holds a list or an object` };
    // A number keeps its digits, which a double might not hold.
    const value: string | null = json === 'null' || json.startsWith('"') ? JSON.parse(json) : json;
    if (value?.isWellFormed() === false)
      return { problem: `the partition column '${name}' is not valid Unicode` };
    const bytes = Buffer.from(json);
    const { type } = this.#rows.readField(bytes, 0, bytes.length, name, this.#types);
    const isTimestamp = value !== null && type?.kind.startsWith('timestamp') === true;
    const folder = partitionFolder(name, isTimestamp ? inSqlForm(value) : value);
    this.#folders[column].set(json, folder);
    return folder;
  }
}
