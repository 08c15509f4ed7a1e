/** Numbers the records of a source and gives each to the consumer that owns its key, in every stage. */
import { assert, spareBytes } from '../core/index.ts';
import type { PartitionField } from '../job/index.ts';
import { FILE_LINES_MAX, idHiOf, idHiOfFile, LINES_MAX, SOURCES_MAX } from '../tuples/index.ts';
import { AddedFields } from './added-fields.ts';
import type { RoutedBlock } from './block-writer.ts';
import type { Bytes } from './growable.ts';
import { KeyFields, type TupleKey } from './key-fields.ts';
import { LineKey } from './line-key.ts';
import { partitioner, type TupleRoutes } from './partitioner.ts';

/** Which records one call numbers, and where they go. */
export interface RouterArgs extends TupleRoutes {
  readonly sourceIndex: number;
  /** number of the file, where the source has many; lines are counted in each */
  readonly file?: number;
  /** `<file>:` */
  readonly keyPrefix: Uint8Array;
  /** number of the chunk's first line */
  readonly firstLine: number;
  /** lines to take at most */
  readonly maxTuples: number;
  /** added to each record that is a JSON object */
  readonly fields?: readonly PartitionField[] | undefined;
  /** with `fields`: each record is text, and first becomes the field `line` of an object */
  readonly wrapsLines?: boolean | undefined;
}

/** What came of the records of one call. */
export interface RoutedRecords {
  readonly lines: number;
  readonly blocks: RoutedBlock[];
  /** for each field of each `keyBy`, how many records lacked it */
  readonly missing: readonly number[];
}

interface Route {
  /** number of the first consumer of its stage */
  readonly first: number;
  readonly slots: Uint16Array;
  readonly isSkipped: boolean;
  readonly key: TupleKey;
  readonly missing: readonly number[];
}

export class RecordRouter {
  /** Number of the next record. */
  line: number;
  readonly #firstLine: number;
  readonly #sourceIndex: number;
  /** the high id word of each record, where that is one */
  readonly #idHi: number | null;
  readonly #routes: readonly Route[];
  readonly #added: AddedFields | null;
  readonly #wrapsLines: boolean;

  constructor(args: RouterArgs) {
    const { file } = args;
    assert(args.sourceIndex < SOURCES_MAX, 'a source index fits its bits');
    const most = file === undefined ? LINES_MAX : FILE_LINES_MAX;
    assert(args.firstLine + args.maxTuples <= most, 'a record number fits its bits');
    this.#idHi = file === undefined ? null : idHiOfFile(args.sourceIndex, file);
    const stages = [args, ...(args.also ?? [])];
    partitioner.begin(stages, (length) => spareBytes.take(length)); // its channel gives them back
    this.line = this.#firstLine = args.firstLine;
    this.#sourceIndex = args.sourceIndex;
    this.#added = args.fields === undefined ? null : new AddedFields(args.fields);
    this.#wrapsLines = args.wrapsLines === true;
    let consumers = 0;
    this.#routes = stages.map(({ consumers: own, slots, keyBy, isPython, isSkipped = false }) => {
      const fields = keyBy?.length ? new KeyFields(keyBy, undefined, isPython) : null;
      const key = fields ?? new LineKey(args.keyPrefix, args.firstLine);
      consumers += own;
      return { first: consumers - own, slots, isSkipped, key, missing: fields?.missing ?? [] };
    });
  }

  /** The next record is `value.bytes[at, end)`. */
  add(value: Bytes, at: number, end: number): void {
    const added = this.#added;
    const hasAdded = this.#wrapsLines
      ? added?.addToLine(value, at, end)
      : added?.add(value, at, end);
    if (added && hasAdded) this.#route(added.record, 0, added.record.length);
    else this.#route(value, at, end);
  }

  #route(value: Bytes, at: number, end: number): void {
    const idHi = this.#idHi ?? idHiOf(this.#sourceIndex, this.line);
    for (const { first, slots, isSkipped, key } of this.#routes) {
      if (isSkipped) continue;
      key.take(value, at, end);
      const writer = partitioner.writer(first + slots[key.slot()], key.end - key.at + end - at);
      writer.addKey(key.from, key.at, key.end);
      writer.addValue(value, at, end);
      writer.add(idHi, this.line >>> 0);
    }
    this.line += 1;
  }

  finish(): RoutedRecords {
    const lines = this.line - this.#firstLine;
    const missing = this.#routes.flatMap((route) => route.missing);
    return { lines, blocks: partitioner.finish(), missing };
  }
}
