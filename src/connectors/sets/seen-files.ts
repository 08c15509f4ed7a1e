/**
 * Recognizes the files that earlier runs of a job have read, for `again: new-files`.
 *
 * Files are compared by a digest of their decompressed content, so one that was renamed, copied or
 * compressed is not read again. If a file starts with the content of a known one, it has grown, and
 * only the rest is new.
 */
import { createHash } from 'node:crypto';
import { crc32, isFault, unsetBytes } from '../../core/index.ts';
import type { FileSystem, WritableFiles } from '../../hydfs/index.ts';
import { seenFileName } from '../../job/index.ts';
import { HYDFS_INODE, type SourceIdentity, type SourceInput } from '../source-input.ts';
import { decompressedText } from '../text/decompressed-text.ts';
import type { SourceText } from '../text/source-text.ts';
import type { Beginning } from '../text/text-source.ts';
import { jsonLines, readJsonLines } from './json-lines.ts';
import { allLogsOf, mayContinue } from './log-names.ts';

/**
 * A file may be a known one that has grown if this many of their first bytes agree, whatever its
 * name.
 */
const HEAD_BYTES = 1024;
const CHUNK_BYTES = 256 * 1024;
const LF = 10;
const CR = 13;

/** Describes the decompressed content of a file. */
export interface Content {
  readonly length: number;
  /**
   * SHA-256 of its partition values and its text. The same text in another partition is other data.
   */
  readonly digest: string;
  /** CRC-32 of its first `HEAD_BYTES` */
  readonly head: number;
  /** The number of its lines, including a last one without a line end. */
  readonly lines: number;
}

export interface SeenFile extends Content {
  readonly name: string;
  readonly identity: SourceIdentity;
  /** Set if the run was stopped inside the file, after this many records. */
  readonly records?: number;
  /** `records` includes blank CSV rows and repeated headers */
  readonly withBlanks?: boolean;
  /** A discarded run may have delivered some of its rows. No run skips such a file. */
  readonly isInDoubt?: boolean;
}

/** How much of a file earlier runs have read. */
export interface ReadBefore {
  readonly text: Content;
  /** They have read all of it. */
  readonly isSeen?: true;
  /** They have read this many of its lines or records. */
  readonly seen?: Beginning;
  /** Its last line was read before it was complete. */
  readonly isCut?: true;
  /** It no longer starts with the content that was last read under its name. */
  readonly isRewritten?: true;
}

export class SeenFiles {
  readonly #files: readonly SeenFile[];
  readonly #byDigest: ReadonlyMap<string, SeenFile>;
  /** the newest of each name */
  readonly #byName: ReadonlyMap<string, SeenFile>;

  constructor(files: readonly SeenFile[]) {
    this.#files = files;
    this.#byDigest = new Map(files.map((file) => [file.digest, file]));
    this.#byName = new Map(files.map((file) => [file.name, file]));
  }

  /** A copy that also knows `file`. */
  and(file: SeenFile): SeenFiles {
    return new SeenFiles([...this.#files, file]);
  }

  /** Whether the content last read under `name` has this digest. */
  hasRead(name: string, digest: string): boolean {
    return this.#byName.get(name)?.digest === digest;
  }

  /** Whether `files` include each content that was read, so that reading them all repeats the earlier runs. */
  areAllAmong(files: readonly { readonly text?: Content }[]): boolean {
    const digests = new Set(files.map(({ text }) => text?.digest));
    return this.#files.every(({ length, digest }) => length === 0 || digests.has(digest));
  }

  get isEmpty(): boolean {
    return this.#files.length === 0;
  }

  /** The result for a file whose size, time and inode are unchanged. Any other needs `compare`. */
  untouched(name: string, { size, modifiedMs, inode }: SourceIdentity): ReadBefore | undefined {
    const newest = this.#byName.get(name);
    const known = newest?.identity;
    const isSame = known?.size === size && known.modifiedMs === modifiedMs && known.inode === inode;
    return newest !== undefined && isSame ? readBefore(newest, true) : undefined;
  }

  /** Reads the first `end` bytes of a file, and compares them with the known files. */
  async compare(
    input: SourceInput,
    name: string,
    {
      inode,
      end,
      partition = '',
    }: { readonly inode: number; readonly end: number; readonly partition?: string },
  ): Promise<ReadBefore> {
    const text = decompressedText(input, end);
    const head = unsetBytes(HEAD_BYTES);
    const start = crc32(head.subarray(0, await text.read(head, 0)));
    const rotatedFrom = new Set(allLogsOf(name));
    // The known files that this one may have grown from. It is hashed up to the length of each.
    const candidates = this.#files.filter((file) => {
      const isSameFile = inode !== HYDFS_INODE && file.identity.inode === inode;
      const isSameLog =
        file.name === name || rotatedFrom.has(file.name) || mayContinue(name, file.name);
      const isAlike = file.length >= HEAD_BYTES && file.head === start;
      return file.length > 0 && (isSameFile || isSameLog || isAlike);
    });
    const { digests, ...content } = await readContent(text, candidates, partition);
    const about = { ...content, head: start };
    const same = this.#byDigest.get(about.digest);
    // Of entries with the same content, the newest says how far a stopped run has since been continued.
    const grown = candidates
      .filter(({ length, digest }) => digests.get(length) === digest)
      .toSorted((a, b) => a.length - b.length)
      .at(-1);
    const continuesAtOldEnd =
      same === undefined && grown !== undefined && grown.records === undefined;
    const isCut = continuesAtOldEnd && (await isInLine(text, grown.length));
    text.close();
    if (same !== undefined) return { ...readBefore(same, true), text: about };
    const before = grown === undefined ? {} : readBefore(grown, false);
    const loaded = candidates.findLast((file) => file.name === name && file.records !== 0);
    const isRewritten = loaded !== undefined && digests.get(loaded.length) !== loaded.digest;
    return { ...before, text: about, ...(isCut && { isCut }), ...(isRewritten && { isRewritten }) };
  }
}

/** Whether a line has text on both sides of `offset`. */
async function isInLine(text: SourceText, offset: number): Promise<boolean> {
  const around = unsetBytes(2);
  const length = await text.read(around, offset - 1);
  return length === 2 && around.every((byte) => byte !== LF && byte !== CR);
}

function readBefore({ records, withBlanks, ...file }: SeenFile, isAll: boolean): ReadBefore {
  const { length, digest, head, lines } = file;
  const text = { length, digest, head, lines };
  if (records !== undefined) return { text, seen: { records, withBlanks } };
  return isAll ? { text, isSeen: true } : { text, seen: { lines } };
}

/** @param candidates the files that it may have grown from; `digests` has its digest up to the length of each */
async function readContent(
  text: SourceText,
  candidates: readonly SeenFile[],
  partition: string,
): Promise<Omit<Content, 'head'> & { readonly digests: ReadonlyMap<number, string> }> {
  const stops = [...new Set(candidates.map(({ length }) => length))].toSorted((a, b) => a - b);
  const hash = createHash('sha256').update(partition);
  const digests = new Map<number, string>();
  const chunk = unsetBytes(CHUNK_BYTES);
  let length = 0;
  let lines = 0;
  let last = LF;
  for (;;) {
    const stop = stops.find((offset) => offset > length) ?? Number.POSITIVE_INFINITY;
    const got = await text.read(chunk.subarray(0, Math.min(chunk.length, stop - length)), length);
    if (got === 0) break;
    const piece = chunk.subarray(0, got);
    hash.update(piece);
    length += got;
    last = piece[got - 1];
    for (let at = piece.indexOf(LF); at >= 0; at = piece.indexOf(LF, at + 1)) lines += 1;
    if (length === stop) digests.set(stop, hash.copy().digest('hex'));
  }
  return {
    length,
    digest: hash.digest('hex'),
    lines: last === LF ? lines : lines + 1,
    digests,
  };
}

/** What `storeSeen` stored for `job`. */
export async function readSeen(
  fs: Pick<FileSystem, 'read'>,
  job: string,
): Promise<readonly SeenFile[]> {
  try {
    return await readJsonLines(fs, seenFileName(job));
  } catch (error) {
    if (isFault(error, 'FILE_MISSING')) return [];
    throw error;
  }
}

/** Remembers what was read before `job`. A repeat changes nothing. */
export async function storeSeen(
  fs: WritableFiles,
  job: string,
  files: readonly SeenFile[],
): Promise<void> {
  const writer = await fs.openWriter(seenFileName(job), 'submit', 1, { create: true });
  await writer.append({ seq: 1, parts: [jsonLines(files)] });
}
