/**
 * Describes the records of a local file as ranges (`tuples/local-range.ts`), and reads such a range again.
 *
 * 1. A range is made only where a block would hold exactly the bytes of the file: a record on each line, or a row group.
 *    So records have the same numbers on both routes, and a source may alternate between them.
 * 2. Reading a range gives those bytes or fails. `hosts/local_ranges.py` does the same in the query's process.
 */
import { readdir, realpath, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { bytesIn, crc32, crc32Of, fault, unsetBytes } from '../../core/index.ts';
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
  encodeRowBlock,
  encodeStoredRows,
  encodeTextBlock,
  isRowGroupRange,
  type LocalRange,
  TEXT_TUPLES,
} from '../../tuples/index.ts';
import { openLocalInput } from '../local-input.ts';
import type { StoredGroup } from '../parquet/stored-groups.ts';
import type { SourceInput } from '../source-input.ts';
import type { SourceText } from './source-text.ts';

/** Sending fewer bytes costs no more than reading it again. */
const RANGE_BYTES_MIN = 256 * 1024;
/**
 * A waiting range takes no memory, so its bytes count only in part toward the window of its channel. That window then
 * holds the 64 MiB that a query reads at once, and the next 64 (`hosts/combining.py`).
 */
const WEIGHT = 1 / 2;

/** A file that other processes can open. */
export type LocalFile = Pick<LocalRange, 'path' | 'identity'>;

/** See `RecordCutterOptions`. */
interface Origin {
  readonly localFile?: LocalFile | null;
  readonly file: string;
  readonly fileNumber?: number | undefined;
  readonly sourceIndex: number;
}

interface Cutting extends Origin {
  readonly text: SourceText;
  readonly format: RecordFormat;
  readonly routes: TupleRoutes;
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
  cutting: Cutting,
  { chunk, start, first, most }: Buffered,
): CutRange | null {
  const { localFile, text: source, format, routes, file: name } = cutting;
  if (!localFile || !source.isPlain || chunk.length < RANGE_BYTES_MIN) return null;
  const consumer = soleConsumer(routes);
  const found = consumer === null ? null : plainLines(chunk, format, Math.min(most, TEXT_TUPLES));
  if (consumer === null || found === null) return null;
  const { lines: count, length, initials } = found;
  const text = chunk.subarray(0, length);
  const crc = crc32(text);
  const spans = [[source.fileOffset(start), length]] as const;
  const records = { kind: 'local', ...localFile, name, first, count, spans, crc } as const;
  const bytes = rangeBlock(cutting, { ...records, initials });
  const blocks = withLayout([{ consumer, count, bytes }], format.layout);
  return { lines: count, blocks, text, crc };
}

/** The range block for a row group whose first record has the number `first`; null if it must be sent as bytes. */
export function rowGroupRange(
  origin: Origin,
  { header, chunks, footer }: StoredGroup,
  first: number,
): Uint8Array<ArrayBuffer> | null {
  const { localFile, file: name } = origin;
  const pieces = chunks.map(({ bytes }) => bytes);
  if (!localFile || bytesIn(pieces) < RANGE_BYTES_MIN) return null;
  const spans = chunks.map(({ start, bytes }) => [start, bytes.length] as const);
  const records = { kind: 'local', ...localFile, name, first, count: header.rows, spans } as const;
  const group = { header, footer: Buffer.from(footer).toString('base64') };
  return rangeBlock(origin, { ...records, crc: crc32Of(pieces), ...group });
}

function rangeBlock(
  { sourceIndex, fileNumber }: Origin,
  range: LocalRange,
): Uint8Array<ArrayBuffer> {
  const numbering = { sourceIndex, firstLine: range.first, keyPrefix: new Uint8Array(0) };
  const run = textRun(fileNumber === undefined ? numbering : { ...numbering, file: fileNumber });
  const size = range.spans.reduce((sum, [, length]) => sum + length, 0);
  return encodeRangeBlock({ ...run, count: range.count, bytes: Math.ceil(size * WEIGHT), range });
}

/**
 * The text block or row block that a block with `range` stands for, without its notice.
 * @throws SOURCE_CHANGED, SOURCE_UNREADABLE
 */
export async function readLocalRange(block: Uint8Array, range: LocalRange): Promise<Uint8Array> {
  const pieces = await readSpans(range);
  const run = { ...decodeRangeBlock(block), keyPrefix: keyPrefixOf(range) };
  if (!isRowGroupRange(range)) return encodeTextBlock({ ...run, text: pieces });
  const chunks = pieces.map((bytes) => ({ bytes }));
  const footer = Buffer.from(range.footer, 'base64');
  return encodeRowBlock(run, encodeStoredRows({ header: range.header, chunks, footer }));
}

async function readSpans(range: LocalRange): Promise<Uint8Array[]> {
  const changed = (how: string): Error => fault('SOURCE_CHANGED', { source: range.path, how });
  const path = await presentPath(range);
  if (path === null) throw changed('it was deleted');
  const pieces: Uint8Array[] = [];
  const input = await openLocalInput(path);
  try {
    for (const [offset, length] of range.spans) {
      const bytes = unsetBytes(length);
      if ((await input.read(bytes, offset)) < length) throw changed('it was modified');
      pieces.push(bytes);
    }
  } finally {
    await input.close();
  }
  if (crc32Of(pieces) !== range.crc) throw changed('it was modified');
  return pieces;
}

/** The same block with empty records, for those who need only their ids and keys. */
export function blankLocalRange(block: Uint8Array, range: LocalRange): Uint8Array<ArrayBuffer> {
  const text = Buffer.alloc(range.count, '\n');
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
