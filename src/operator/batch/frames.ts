/**
 * Frames of the batch protocol (`native-proto/batch.md`): a JSON head and data.
 *
 *   frame = head length (u32, little endian) | data length (u32, little endian) | head | data
 */

const SIZES_BYTES = 8;
/** What a process may say in one frame: far more than a moment's results. */
const FRAME_BYTES_MAX = 1024 * 1024 * 1024;

export interface Frame {
  readonly head: Readonly<Record<string, unknown>>;
  readonly data: Buffer;
}

/** The beginning of a frame, behind which `dataBytes` bytes of data follow. */
export function frameHead(head: object, dataBytes = 0): Buffer {
  const text = JSON.stringify(head);
  const bytes = Buffer.byteLength(text);
  const frame = Buffer.allocUnsafe(SIZES_BYTES + bytes);
  frame.writeUInt32LE(bytes, 0);
  frame.writeUInt32LE(dataBytes, 4);
  frame.write(text, SIZES_BYTES);
  return frame;
}

/** Puts frames together from a stream that arrives in any pieces. */
export class FrameReader {
  #pieces: Buffer[] = [];
  #bytes = 0;
  /** Bytes that are needed before anything can be read. */
  #wanted = SIZES_BYTES;

  /** True within a frame. */
  get isWithin(): boolean {
    return this.#bytes > 0;
  }

  /**
   * The frames that `piece` completes.
   * @throws SyntaxError, RangeError for bytes that are no frame
   */
  *push(piece: Buffer): Generator<Frame> {
    this.#pieces.push(piece);
    this.#bytes += piece.length;
    while (this.#bytes >= this.#wanted) {
      const bytes = this.#pieces.length === 1 ? this.#pieces[0] : Buffer.concat(this.#pieces);
      this.#pieces = [bytes];
      const dataAt = SIZES_BYTES + bytes.readUInt32LE(0);
      const end = dataAt + bytes.readUInt32LE(4);
      if (end > FRAME_BYTES_MAX) throw new RangeError(`${end} bytes is too long`);
      this.#wanted = end;
      if (bytes.length < end) return;
      const head: unknown = JSON.parse(bytes.toString('utf8', SIZES_BYTES, dataAt));
      if (head === null || typeof head !== 'object')
        throw new SyntaxError('the head is not a JSON object');
      this.#pieces = bytes.length === end ? [] : [bytes.subarray(end)];
      this.#bytes = bytes.length - end;
      this.#wanted = SIZES_BYTES;
      yield { head: head as Frame['head'], data: bytes.subarray(dataAt, end) };
    }
  }
}
