/**
 * Unpacks gzip and zstd with the system's own decoders, piece by piece and only as far as somebody
 * reads: a few bytes can stand for gigabytes.
 *
 *   unpacker.push(raw);
 *   for (let piece = await unpacker.take(); piece !== null; piece = await unpacker.take()) use(piece);
 *
 * Several archives after each other are one text, as `cat a.gz b.gz` makes them.
 */
import type { Transform } from 'node:stream';
import zlib from 'node:zlib';
import { fault, reasonOf } from '../core/index.ts';

export type Compression = 'none' | 'gzip' | 'zstd';
/** The other formats have no signature, so only a declaration such as `Content-Encoding` can name them. */
export type Codec = 'gzip' | 'zstd' | 'brotli' | 'deflate' | 'deflate-raw';

/** First bytes that tell an archive from a text. */
export const MAGIC_BYTES = 4;
/** The window of `zstd --long=31`; memory is only used as far as a file needs it. */
const ZSTD_WINDOW_LOG = 31;
/** Each chunk is a round trip to a thread. With the default of 16 KiB, those cost more than the decoder. */
const CHUNK_BYTES = 128 * 1024;
const MAGIC: readonly (readonly [Compression, readonly number[]])[] = [
  ['gzip', [0x1f, 0x8b, 0x08]],
  ['zstd', [0x28, 0xb5, 0x2f, 0xfd]],
  // A skippable frame may come first, as in the output of pzstd.
  ...Array.from({ length: 16 }, (_, i) => ['zstd', [0x50 + i, 0x2a, 0x4d, 0x18]] as const),
];

/** By the code of a decoder's error. */
const REASONS = new Map([
  ['Z_BUF_ERROR', 'the file is truncated'],
  ['ERR_TRAILING_JUNK_AFTER_STREAM_END', 'the file is truncated, or has other data after its end'],
]);

/** What the file that begins with `head` is packed with; null while that is too short to tell. */
export function compressionOf(head: Uint8Array, isAll: boolean): Compression | null {
  for (const [compression, magic] of MAGIC) {
    const common = magic.findIndex((byte, i) => head[i] !== byte);
    if (common < 0) return compression;
    if (!isAll && common === head.length) return null;
  }
  return 'none';
}

export class Decompressor {
  readonly #compression: Codec;
  readonly #zstdWindowLog: number;
  readonly #source: string;
  readonly #changed = (): void => this.#wake.resolve();
  #wake: PromiseWithResolvers<void> = Promise.withResolvers();
  #archive: Archive | null = null;
  #isEnding = false;
  #hasStarted = false;

  /** @param source what people call the file */
  constructor(compression: Codec, source: string, zstdWindowLog = ZSTD_WINDOW_LOG) {
    this.#compression = compression;
    this.#source = source;
    this.#zstdWindowLog = zstdWindowLog;
  }

  /** Gives packed bytes; allowed when `take` has answered null. */
  push(bytes: Uint8Array): void {
    if (this.#archive === null) {
      // Zeroes may follow a gzip archive: tapes are filled up so.
      const mayBePadding = this.#compression === 'gzip' && this.#hasStarted;
      const start = mayBePadding ? bytes.findIndex((byte) => byte !== 0) : 0;
      if (start < 0) return;
      this.#hasStarted = true;
      this.#archive = new Archive(
        decoderFor(this.#compression, this.#zstdWindowLog),
        this.#changed,
      );
      this.#archive.push(bytes.subarray(start));
    } else this.#archive.push(bytes);
  }

  /** No packed bytes follow. */
  end(): void {
    this.#isEnding = true;
    this.#archive?.stream.end();
  }

  /**
   * The next unpacked bytes, or null when more packed ones are needed or everything was taken.
   * @throws SOURCE_DAMAGED
   */
  async take(): Promise<Uint8Array | null> {
    while (this.#archive !== null) {
      this.#wake = Promise.withResolvers();
      const archive = this.#archive;
      const piece: Uint8Array | null = archive.stream.read();
      if (piece !== null) return piece;
      if (archive.error !== null) throw this.#damaged(archive.error);
      if (archive.isOver) {
        this.#archive = null;
        if (archive.rest.length > 0) this.push(archive.rest);
        if (this.#isEnding) this.end();
      } else if (archive.isIdle && !this.#isEnding) return null;
      else await this.#wake.promise;
    }
    return null;
  }

  close(): void {
    this.#archive?.stream.destroy();
  }

  #damaged(error: Error): Error {
    const { code = '' } = error as NodeJS.ErrnoException;
    const reason = REASONS.get(code) ?? `the file is corrupt: ${reasonOf(error)}`;
    return fault('SOURCE_DAMAGED', { source: this.#source, reason }, error);
  }
}

type DecoderStream = Transform & { readonly bytesWritten: number };

function decoderFor(codec: Codec, zstdWindowLog: number): DecoderStream {
  const options = { chunkSize: CHUNK_BYTES };
  switch (codec) {
    case 'gzip':
      return zlib.createGunzip(options);
    case 'brotli':
      return zlib.createBrotliDecompress(options);
    case 'deflate':
      return zlib.createInflate(options);
    case 'deflate-raw':
      return zlib.createInflateRaw(options);
    case 'zstd':
      return zlib.createZstdDecompress({
        ...options,
        rejectGarbageAfterEnd: true, // otherwise it accepts a file that ends within the signature of a frame
        params: { [zlib.constants.ZSTD_d_windowLogMax]: zstdWindowLog },
      });
  }
}

/**
 * One archive of the file. The decoder of zstd stops at its end and drops what else it was given, so the
 * bytes that it has used are counted.
 */
class Archive {
  readonly stream: DecoderStream;
  isOver = false;
  error: Error | null = null;
  readonly #changed: () => void;
  #last: Uint8Array = new Uint8Array(0);
  #given = 0;
  #isBusy = false;

  constructor(stream: DecoderStream, changed: () => void) {
    this.stream = stream;
    this.stream.on('readable', changed);
    this.stream.on('end', () => {
      this.isOver = true;
      changed();
    });
    this.stream.on('error', (error) => {
      this.error = error;
      changed();
    });
    this.#changed = changed;
  }

  push(bytes: Uint8Array): void {
    this.#last = bytes;
    this.#given += bytes.length;
    this.#isBusy = true;
    this.stream.write(bytes, () => {
      this.#isBusy = false;
      this.#changed();
    });
  }

  /** Everything that was given is used. Otherwise more text comes, or the end. */
  get isIdle(): boolean {
    return !this.#isBusy && this.rest.length === 0;
  }

  /** What was given and belongs to the next archive. */
  get rest(): Uint8Array {
    return this.#last.subarray(this.#last.length - (this.#given - this.stream.bytesWritten));
  }
}
