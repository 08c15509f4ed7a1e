/**
 * An index over a range of a sink's output log, so that the sink needs no object for each result.
 *
 * The log has one result on each line, which in a keyed log follows its key and a tab. An ordinary
 * result is a *put*. A *control line* starts with a mark and a code (`kernels/control-lines.ts`).
 * It is a deletion or a truncation, which count as results, or it declares the types of the
 * following results or the bounds of a transaction.
 */
import { assert } from '../core/index.ts';
import type { LogFormat, ResultEncoding } from '../job/index.ts';
import {
  ByteSink,
  type Bytes,
  bytesOf,
  CONTROL,
  controlAt,
  type Decimals,
  declaredColumns,
  encodingIn,
  isResult,
  MARK,
  markOf,
  PUT,
  rowDecoder,
  SHOWN_TRUNCATION,
  shownDeletion,
  textOfBytes,
} from '../kernels/index.ts';

const TAB = 9;

export type ResultOperation = 'put' | 'delete' | 'truncate';

/**
 * The results from index `from` up to `to` have these field types; '' if they are plain JSON or
 * text.
 */
export interface TypeRun {
  readonly from: number;
  readonly to: number;
  readonly types: string;
  /** Their form, if it is not JSON. With `parquet`, each index stands for many rows. */
  readonly encoding?: ResultEncoding;
}

interface Columns {
  readonly text: Bytes;
  readonly starts: Int32Array;
  readonly ends: Int32Array;
  /** Null without keys. A key ends one byte before its value. */
  readonly keyStarts: Int32Array | null;
  /** `PUT` or a `CONTROL` code for each result; null if all are puts. */
  readonly codes: Uint8Array | null;
  readonly typeRuns: readonly TypeRun[];
}

/**
 * Consecutive results, addressed by index. The value of a deletion is a JSON object of the key
 * fields. The value of a truncation is empty or lists columns.
 */
export class ResultBlock {
  /** A range of the log, with its keys and control lines. */
  readonly text: Bytes;
  /** Where each value starts in `text`, and where its line feed is. */
  readonly starts: Int32Array;
  readonly ends: Int32Array;
  /** The runs cover all results, and none is empty. */
  readonly typeRuns: readonly TypeRun[];
  readonly #keyStarts: Int32Array | null;
  readonly #codes: Uint8Array | null;
  #decoder: { run: TypeRun; decimals: Decimals; decode: (row: string) => string } | undefined;

  private constructor(columns: Columns) {
    this.text = columns.text;
    this.starts = columns.starts;
    this.ends = columns.ends;
    this.typeRuns = columns.typeRuns;
    this.#keyStarts = columns.keyStarts;
    this.#codes = columns.codes;
  }

  /**
   * @param lineFeeds the index of each line feed in `bytes`; the block takes this array over
   * @param types the declaration of types that is in force before the first line
   */
  static of(bytes: Buffer, lineFeeds: Int32Array, format: LogFormat, types = ''): ResultBlock {
    const isPlain = format === 'plain' || (format === 'controlled' && !bytes.includes(MARK));
    if (!isPlain) return new ResultBlock(parse(bytes, lineFeeds, format, types));
    const count = lineFeeds.length;
    const starts = new Int32Array(count);
    for (let i = 1; i < count; i++) starts[i] = lineFeeds[i - 1] + 1;
    const typeRuns: TypeRun[] = [];
    addRun(typeRuns, count, types);
    const text = bytesOf(bytes);
    return new ResultBlock({
      text,
      starts,
      ends: lineFeeds,
      keyStarts: null,
      codes: null,
      typeRuns,
    });
  }

  get count(): number {
    return this.starts.length;
  }

  get hasOnlyPuts(): boolean {
    return this.#codes === null;
  }

  operationAt(index: number): ResultOperation {
    const code = this.#codes?.[index] ?? PUT;
    if (code === PUT) return 'put';
    return code === CONTROL.truncate ? 'truncate' : 'delete';
  }

  /** Whether this deletes a row whose key has changed, so that the next put is the same row. */
  isMoveAt(index: number): boolean {
    return this.#codes?.[index] === CONTROL.move;
  }

  /** The key as the log has it. Two results have the same key if these bytes are equal. */
  keyAt(index: number): Buffer {
    assert(this.#keyStarts !== null, 'only the results of an upsert sink have keys');
    return this.text.bytes.subarray(this.#keyStarts[index], this.starts[index] - 1);
  }

  typesAt(index: number): string {
    return this.#runAt(index).types;
  }

  encodingAt(index: number): ResultEncoding | undefined {
    return this.#runAt(index).encoding;
  }

  #runAt(index: number): TypeRun {
    let low = 0;
    let high = this.typeRuns.length - 1;
    while (low < high) {
      const middle = (low + high) >> 1;
      if (this.typeRuns[middle].to <= index) low = middle + 1;
      else high = middle;
    }
    return this.typeRuns[low];
  }

  /** The bytes of a value, without its line feed. */
  lengthAt(index: number): number {
    return this.ends[index] - this.starts[index];
  }

  /** The value of a result. A row in the text of PostgreSQL's COPY is converted to JSON. */
  at(index: number, decimals: Decimals = 'number'): Buffer {
    const value = this.text.bytes.subarray(this.starts[index], this.ends[index]);
    const run = this.#runAt(index);
    if (run.encoding !== 'copy' || this.operationAt(index) !== 'put') return value;
    if (this.#decoder?.run !== run || this.#decoder.decimals !== decimals)
      this.#decoder = { run, decimals, decode: rowDecoder(declaredColumns(run.types), decimals) };
    return Buffer.from(this.#decoder.decode(value.toString()));
  }

  /** What the dead letter of a result holds. */
  letterAt(index: number): { readonly value: string; readonly types?: string } {
    const operation = this.operationAt(index);
    const value = textOfBytes(this.at(index));
    if (operation === 'truncate') return { value: SHOWN_TRUNCATION };
    if (operation === 'delete') return { value: shownDeletion(value) };
    const types = this.typesAt(index);
    return types === '' ? { value } : { value, types };
  }

  records(): Buffer[] {
    const records: Buffer[] = [];
    for (let index = 0; index < this.count; index++) records.push(this.at(index));
    return records;
  }

  /**
   * The values from index `from` up to `to`, each with its line feed. Adjacent values are not
   * copied.
   */
  lines(from = 0, to = this.count): Uint8Array {
    const { text, starts, ends } = this;
    if (from === to) return new Uint8Array(0);
    let next = from + 1;
    while (next < to && starts[next] === ends[next - 1] + 1) next++;
    if (next === to) return text.bytes.subarray(starts[from], ends[to - 1] + 1);
    const out = new ByteSink(ends[to - 1] - starts[from] + 16);
    for (let i = from; i < to; i++) out.append(text, starts[i], ends[i] + 1 - starts[i]);
    return out.bytes.subarray(0, out.length);
  }

  /**
   * A block without the results at `indexes`. A move whose put is left out becomes a plain
   * deletion.
   */
  without(indexes: ReadonlySet<number>): ResultBlock {
    if (indexes.size === 0) return this;
    const isKept = (_: number, index: number): boolean => !indexes.has(index);
    const typeRuns: TypeRun[] = [];
    for (const { from, to, types, encoding = '' } of this.typeRuns) {
      let end = typeRuns.at(-1)?.to ?? 0;
      for (let index = from; index < to; index++) if (!indexes.has(index)) end++;
      addRun(typeRuns, end, encoding + types);
    }
    const codes = this.#codes?.map((code, index) =>
      code === CONTROL.move && indexes.has(index + 1) ? CONTROL.delete : code,
    );
    return new ResultBlock({
      text: this.text,
      starts: this.starts.filter(isKept),
      ends: this.ends.filter(isKept),
      keyStarts: this.#keyStarts?.filter(isKept) ?? null,
      codes: codes?.filter(isKept) ?? null,
      typeRuns,
    });
  }
}

/**
 * Indexes a log that may have keys or control lines. It compacts `ends` in place to the results.
 */
function parse(bytes: Buffer, ends: Int32Array, format: LogFormat, initial: string): Columns {
  const mark = markOf(format);
  const isKeyed = format === 'keyed';
  const starts = new Int32Array(ends.length);
  const keyStarts = isKeyed ? new Int32Array(ends.length) : null;
  const typeRuns: TypeRun[] = [];
  let codes: Uint8Array | null = null;
  let count = 0;
  let types = initial;
  for (let line = 0, next = 0; line < ends.length; line++) {
    const end = ends[line];
    let at = next;
    next = end + 1;
    const code = controlAt(bytes, at, mark);
    if (code !== PUT) {
      at += 2; // the mark and the code
      if (code === CONTROL.types) {
        addRun(typeRuns, count, types);
        types = bytes.toString('utf8', at, end);
      }
      if (!isResult(code)) continue;
      codes ??= new Uint8Array(ends.length);
      codes[count] = code;
    } else if (!isKeyed && bytes[at] === MARK) {
      at += 1; // a value that starts with the mark has it doubled
    }
    if (keyStarts !== null) {
      keyStarts[count] = at;
      // The value starts after the first tab.
      while (at < end && bytes[at++] !== TAB);
    }
    starts[count] = at;
    ends[count++] = end;
  }
  addRun(typeRuns, count, types);
  return {
    text: bytesOf(bytes),
    starts: starts.subarray(0, count),
    ends: ends.subarray(0, count),
    keyStarts: keyStarts?.subarray(0, count) ?? null,
    codes: codes?.subarray(0, count) ?? null,
    typeRuns,
  };
}

/**
 * Extends `runs` up to the index `to`. A `declaration` is an optional encoding, followed by types.
 */
function addRun(runs: TypeRun[], to: number, declaration: string): void {
  const last = runs.at(-1);
  if (to === (last?.to ?? 0)) return;
  const encoding = encodingIn(declaration);
  const types = declaration.slice(encoding?.length);
  if (last?.types === types && last.encoding === encoding) runs[runs.length - 1] = { ...last, to };
  else runs.push({ from: last?.to ?? 0, to, types, ...(encoding && { encoding }) });
}
