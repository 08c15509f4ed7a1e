/**
 * Describes the text of a local file as ranges (`tuples/local-range.ts`), and reads such a range again.
 *
 * 1. A range is made only where a text block would hold exactly the bytes of the file, with a record on each line.
 *    So records have the same numbers on both routes, and a source may alternate between them.
 * 2. Reading a range gives those bytes or fails. `hosts/local_ranges.py` does the same in the query's process.
 */
import { readdir, realpath, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { crc32, fault, unsetBytes } from '../../core/index.ts';
import {
  plainLines,
  type RecordFormat,
  type RoutedBlock,
  soleConsumer,
  type TupleRoutes,
  textRun,
  withLayout,
} from '../../kernels/index.ts';
import {
  decodeRangeBlock,
  encodeRangeBlock,
  encodeTextBlock,
  type LocalRange,
  TEXT_TUPLES,
} from '../../tuples/index.ts';
import { openLocalInput } from '../local-input.ts';
import type { SourceInput } from '../source-input.ts';
import type { SourceText } from './source-text.ts';

/** Sending less text costs no more than reading it again. */
const RANGE_BYTES_MIN = 256 * 1024;
/**
 * A waiting range takes no memory, so its bytes count only in part toward the window of its channel. That window then
 * holds the 64 MiB that a query reads at once, and the next 64 (`hosts/combining.py`).
 */
const WEIGHT = 1 / 2;

/** A file that other processes can open. */
export type LocalFile = Pick<LocalRange, 'path' | 'identity'>;

/** See `RecordCutterOptions`. */
interface Cutting {
  readonly localFile?: LocalFile | null;
  readonly text: SourceText;
  readonly format: RecordFormat;
  readonly routes: TupleRoutes;
  readonly file: string;
  readonly fileNumber?: number | undefined;
  readonly sourceIndex: number;
}

interface CutRange {
  readonly lines: number;
  readonly blocks: RoutedBlock[];
  /** The bytes of the range, and their checksum. */
  readonly text: Uint8Array;
  readonly crc: number;
}

interface Buffered {
  readonly chunk: Uint8Array;
  /** Its offset in the text of the source. */
  readonly start: number;
  /** The number of its first record, and how many are wanted. */
  readonly first: number;
  readonly most: number;
}

/** Null if no path leads to the open file, as for `/dev/stdin` when that is a deleted file. */
export async function localFileOf(input: SourceInput): Promise<LocalFile | null> {
  const { size, modifiedMs, inode } = await input.identity();
  const path = await realpath(input.name).catch(() => null);
  const isFound = path !== null && (await inodeOf(path)) === inode;
  return isFound ? { path, identity: { size, modifiedMs, inode } } : null;
}

/** The first records of the buffered text as one range; null if they must be sent as bytes (1). */
export function cutLocalRange(
  { localFile, text: source, format, routes, file, fileNumber, sourceIndex }: Cutting,
  { chunk, start, first, most }: Buffered,
): CutRange | null {
  if (!localFile || !source.isPlain || chunk.length < RANGE_BYTES_MIN) return null;
  const consumer = soleConsumer(routes);
  const found = consumer === null ? null : plainLines(chunk, format, Math.min(most, TEXT_TUPLES));
  if (consumer === null || found === null) return null;
  const { lines, length, initials } = found;
  const text = chunk.subarray(0, length);
  const crc = crc32(text);
  const place = { offset: source.fileOffset(start), length, lines, crc, initials };
  const range: LocalRange = { kind: 'local', ...localFile, name: file, first, ...place };
  const numbering = { sourceIndex, firstLine: first, keyPrefix: new Uint8Array(0) };
  const run = textRun(fileNumber === undefined ? numbering : { ...numbering, file: fileNumber });
  const bytes = encodeRangeBlock({
    ...run,
    count: lines,
    bytes: Math.ceil(length * WEIGHT),
    range,
  });
  const blocks = withLayout([{ consumer, count: lines, bytes }], format.layout);
  return { lines, blocks, text, crc };
}

/**
 * The text block that a block with `range` stands for, without its notice.
 * @throws SOURCE_CHANGED, SOURCE_UNREADABLE
 */
export async function readLocalRange(block: Uint8Array, range: LocalRange): Promise<Uint8Array> {
  const changed = (how: string): Error => fault('SOURCE_CHANGED', { source: range.path, how });
  const path = await presentPath(range);
  if (path === null) throw changed('it was deleted');
  const text = unsetBytes(range.length);
  const input = await openLocalInput(path);
  const length = await input.read(text, range.offset).finally(() => input.close());
  if (length < range.length || crc32(text) !== range.crc) throw changed('it was modified');
  return encodeTextBlock({ ...decodeRangeBlock(block), keyPrefix: keyPrefixOf(range), text });
}

/** The same block with empty records, for those who need only their ids and keys. */
export function blankLocalRange(block: Uint8Array, range: LocalRange): Uint8Array<ArrayBuffer> {
  const text = Buffer.alloc(range.lines, '\n');
  return encodeTextBlock({ ...decodeRangeBlock(block), keyPrefix: keyPrefixOf(range), text });
}

function keyPrefixOf({ name }: LocalRange): Uint8Array {
  return Buffer.from(`${name}:`);
}

/** A log may have been renamed within its folder. Otherwise the file at its path may be a copy. */
async function presentPath({ path, identity }: LocalFile): Promise<string | null> {
  const inode = await inodeOf(path);
  if (inode === identity.inode) return path;
  const folder = dirname(path);
  for (const name of await readdir(folder).catch(() => [])) {
    if ((await inodeOf(join(folder, name))) === identity.inode) return join(folder, name);
  }
  return inode === null ? null : path;
}

/** Null if nothing can be found at `path`. */
async function inodeOf(path: string): Promise<number | null> {
  return (await stat(path).catch(() => null))?.ino ?? null;
}
