const NEWLINE = 10;

/** Cuts a stream of bytes into chunks that end with a line. */
export class WholeLines {
  /** The start of a line whose end has not arrived. */
  #rest: Uint8Array[] = [];

  /** The lines that `chunk` completes. */
  push(chunk: Uint8Array): Uint8Array {
    const bytes = Buffer.from(chunk.buffer, chunk.byteOffset, chunk.length);
    const end = bytes.lastIndexOf(NEWLINE) + 1;
    let lines = bytes.subarray(0, end);
    if (end > 0 && this.#rest.length > 0) {
      lines = Buffer.concat([...this.#rest, lines]);
      this.#rest = [];
    }
    if (end < bytes.length) this.#rest.push(Buffer.from(bytes.subarray(end)));
    return lines;
  }
}

export type Chunks = AsyncIterable<Uint8Array> | Iterable<Uint8Array>;

/** The same bytes, in chunks that end with a line. */
export async function* wholeLines(chunks: Chunks): AsyncGenerator<Uint8Array> {
  const cutter = new WholeLines();
  for await (const chunk of chunks) {
    const lines = cutter.push(chunk);
    if (lines.length > 0) yield lines;
  }
}
