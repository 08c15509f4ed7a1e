/**
 * Cuts results into the row groups of a Parquet file. A column of a group gets its pages in one of three ways:
 *
 * - A query has logged the group, and the column has the file's type. Its pages are copied.
 * - The results are JSON, and the Parquet kernel encodes the column from their bytes.
 * - Otherwise each value is parsed into a `Field` and passed to the caller, who gives it to the library.
 *
 * A column of the first two kinds is called *converted*. The cuts depend on the rows alone, not on the blocks in which
 * they come, so the same log always gives the same file.
 */
import { setImmediate as nextTurn } from 'node:timers/promises';
import { type DataType, DECIMAL_DIGITS_MAX } from '../../job/index.ts';
import {
  ByteSink,
  bytesOf,
  type ColumnShape,
  encodeRowGroup,
  type LeafChunk,
  type RowGroup,
} from '../../kernels/index.ts';
import type { TypeRun } from '../result-block.ts';
import type { Field, Row, RowReader } from '../types/row.ts';
import { jsonReader, type LoggedGroup, type LoggedLeaf } from './logged-groups.ts';
import { BATCH_ROWS, type Blocks, groupsIn, type Kernels, type Results } from './logged-results.ts';
import { type OutputColumn, storedType } from './output-schema.ts';
import { DEPTH_MAX, STRUCT_FIELDS_MAX } from './type-inference.ts';

/** A row group may be encoded without yielding to the event loop; these keep that to a fraction of a second. */
const GROUP_VALUES = 512 * 1024;
const GROUP_CHARS = 16 * 1024 * 1024;
/** The lines of a group of long text are longer than its values, by a share that is only known afterwards. */
const BYTES_MARGIN = 1.25;
const LF = 10;

/** For each column, its leaves; null if it is not converted. */
export type Converted = readonly (readonly (LeafChunk | LoggedLeaf)[] | null)[];

export interface Group {
  readonly rows: number;
  readonly converted: Converted;
  /** The pages that the kernel has made. */
  readonly bytes: Uint8Array;
}

export interface GroupOptions {
  readonly columns: readonly OutputColumn[];
  readonly reader: RowReader;
  /** Default: this thread. */
  readonly kernels?: Kernels | undefined;
  /** Whether the next group needs its pages. */
  encodes(): boolean;
  /** Whether `take` can do without a converted column, in a group whose results have these reported types. */
  skips(column: number, leaves: readonly LeafChunk[], types: readonly string[]): boolean;
  /** Gets the other fields of each row that has some, before its group is yielded. @param number counts from 0 */
  take(row: Row, converted: Converted, number: number): void;
}

export async function* rowGroups(blocks: Blocks, options: GroupOptions): AsyncGenerator<Group> {
  const cutter = new GroupCutter(options);
  for await (const block of blocks) {
    for (const run of block.typeRuns) {
      if (run.encoding === undefined) {
        cutter.add(block, run);
        continue;
      }
      yield* cutter.cut({ isLast: true });
      for (const group of groupsIn(block, run)) {
        yield await cutter.splice(group, run.types);
      }
    }
    yield* cutter.cut({ isLast: false });
  }
  yield* cutter.cut({ isLast: true });
}

/** Collects JSON lines until they fill a row group. */
class GroupCutter {
  readonly #options: GroupOptions;
  readonly #names: readonly string[];
  readonly #shapes: readonly (ColumnShape | null)[];
  readonly #rowsMax: number;
  /** The rows that are in no group yet, and their numbers and types. */
  readonly #lines = new ByteSink(1024);
  #runs: TypeRun[] = [];
  #from = 0;
  #to = 0;
  #bytesWanted = BYTES_MARGIN * GROUP_CHARS;
  /** What has been taken of a group whose rows the kernel cannot read; null between groups. */
  #irregular: { rows: number; chars: number } | null = null;

  constructor(options: GroupOptions) {
    this.#options = options;
    this.#names = options.columns.map(({ name }) => name);
    this.#shapes = options.columns.map(({ type, jsonAsText }) =>
      jsonAsText ? null : shapeOf(storedType(type).type, 0),
    );
    this.#rowsMax = Math.ceil(GROUP_VALUES / Math.max(1, options.columns.length));
  }

  add(block: Results, { from, to, types }: TypeRun): void {
    const lines = block.lines(from, to);
    const first = this.#to;
    this.#lines.append(bytesOf(lines), 0, lines.length);
    this.#to += to - from;
    this.#runs.push({ from: first, to: this.#to, types });
  }

  /** Takes a logged group. All rows before it must have been cut. */
  async splice({ rows, columns: logged }: LoggedGroup, types: string): Promise<Group> {
    const { columns, reader, skips, take } = this.#options;
    const selected = logged.filter(
      ({ name }) => reader.selects(name) || reader.selectsInside(name),
    );
    const toParse = new Map(selected.map((column) => [column.name, column]));
    const converted = columns.map(({ name, type, jsonAsText }, i) => {
      const column = toParse.get(name);
      if (column?.type !== type || jsonAsText) return null;
      if (skips(i, column.leaves, [types]) && !reader.selectsInside(name)) toParse.delete(name);
      return column.leaves;
    });
    this.#to += rows;
    this.#runs.push({ from: this.#from, to: this.#to, types });
    if (toParse.size > 0 || converted.includes(null)) {
      const next = jsonReader([...toParse.values()]);
      await this.#forEachRow(rows, (n) =>
        take(reader.read(next(), types), converted, this.#from + n),
      );
    }
    this.#drop(rows, 0);
    return { rows, converted, bytes: new Uint8Array(0) };
  }

  async *cut({ isLast }: { readonly isLast: boolean }): AsyncGenerator<Group> {
    for (let group = await this.#next(isLast); group !== null; group = await this.#next(isLast)) {
      yield group;
      await nextTurn();
    }
  }

  /** Null until more rows have been added. */
  async #next(isLast: boolean): Promise<Group | null> {
    if (this.#irregular !== null) return this.#byRow(isLast);
    const { kernels, encodes } = this.#options;
    const rowsMax = Math.min(this.#rowsMax, this.#to - this.#from);
    const hasAllRows = isLast || rowsMax === this.#rowsMax;
    if (rowsMax === 0 || (!hasAllRows && this.#lines.length < this.#bytesWanted)) return null;
    const lines = this.#lines.bytes.subarray(0, this.#lines.length);
    const args = {
      lines,
      names: this.#names,
      shapes: this.#shapes,
      rowsMax,
      charsMax: GROUP_CHARS,
      encodes: encodes(),
    };
    const group = await (kernels?.run('parquet', args) ?? encodeRowGroup(args));
    if (group.kind === 'irregular') return this.#byRow(isLast);
    if (hasAllRows || group.hasCharsMax) return this.#byColumn(lines, group);
    this.#bytesWanted = BYTES_MARGIN * lines.length;
    return null;
  }

  /** Completes a group that the kernel has read, by parsing the columns that the caller still needs. */
  async #byColumn(lines: Buffer, group: RowGroup): Promise<Group> {
    const { reader, skips, take } = this.#options;
    const { rows, columns: converted, cells, bytes } = group;
    const runs = this.#runs.filter(({ from }) => from < this.#from + rows);
    const types = [...new Set(runs.map((run) => run.types))];
    const toParse = converted.flatMap((leaves, i) =>
      leaves && skips(i, leaves, types) ? [] : [i],
    );
    await this.#forEachRow(toParse.length === 0 ? 0 : rows, (n, reported) => {
      const row = new Map<string, Field>();
      for (const i of toParse) {
        const name = this.#names[i];
        const cell = 2 * (n * converted.length + i); // `cells` has the start and end of each value
        row.set(name, reader.readField(lines, cells[cell], cells[cell + 1], name, reported));
      }
      take(row, converted, this.#from + n);
    });
    this.#drop(rows, group.length);
    return { rows, converted, bytes };
  }

  /** Parses whole rows, because the kernel cannot read them. Returns null until their group is full. */
  async #byRow(isLast: boolean): Promise<Group | null> {
    const { reader, take } = this.#options;
    const { bytes } = this.#lines;
    const converted = this.#names.map(() => null);
    const group = this.#irregular ?? { rows: 0, chars: 0 };
    const before = group.rows;
    let length = 0;
    await this.#forEachRow(Math.min(this.#rowsMax - before, this.#to - this.#from), (n, types) => {
      if (group.chars >= GROUP_CHARS) return;
      const end = bytes.indexOf(LF, length);
      const row = reader.read(bytes.subarray(length, end), types);
      take(row, converted, this.#from + n);
      for (const name of this.#names) group.chars += row.get(name)?.text.length ?? 0;
      group.rows += 1;
      length = end + 1;
    });
    this.#drop(group.rows - before, length);
    const isWhole = isLast || group.rows === this.#rowsMax || group.chars >= GROUP_CHARS;
    this.#irregular = isWhole ? null : group;
    return isWhole ? { rows: group.rows, converted, bytes: new Uint8Array(0) } : null;
  }

  #drop(rows: number, length: number): void {
    this.#lines.bytes.copyWithin(0, length, this.#lines.length);
    this.#lines.length -= length;
    this.#from += rows;
    this.#runs = this.#runs.filter(({ to }) => to > this.#from);
  }

  async #forEachRow(rows: number, visit: (n: number, types: string) => void): Promise<void> {
    for (let n = 0, run = 0; n < rows; n++) {
      if (this.#runs[run].to === this.#from + n) run += 1;
      visit(n, this.#runs[run].types);
      if (n % BATCH_ROWS === BATCH_ROWS - 1) await nextTurn();
    }
  }
}

/** Null unless the kernel converts this type, and inference would keep it. */
function shapeOf(type: DataType, depth: number): ColumnShape | null {
  if (depth >= DEPTH_MAX) return null;
  switch (type.kind) {
    case 'boolean':
    case 'double':
    case 'date':
    case 'timestamp':
    case 'timestamptz':
    case 'uuid':
    case 'string':
    case 'json':
      return { kind: type.kind };
    case 'int8':
    case 'int16':
    case 'int32':
    case 'int64':
      return { kind: 'integer', bits: Number(type.kind.slice(3)) };
    case 'decimal': {
      const precision = type.precision ?? DECIMAL_DIGITS_MAX;
      const scale = type.scale ?? 0;
      return precision > DECIMAL_DIGITS_MAX ? null : { kind: 'decimal', precision, scale };
    }
    case 'list': {
      const item = shapeOf(type.item, depth + 1);
      return item && { kind: 'list', item };
    }
    case 'struct': {
      const fields = [...type.fields.values()].flatMap((field) => shapeOf(field, depth + 1) ?? []);
      const names = [...type.fields.keys()];
      const isPlain = names.length <= STRUCT_FIELDS_MAX && names.every((n) => n.isWellFormed());
      return isPlain && fields.length === names.length ? { kind: 'struct', names, fields } : null;
    }
    default:
      return null;
  }
}
