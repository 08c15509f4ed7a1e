/**
 * Appends that are too large for one request: their bytes are uploaded in parts, and the request
 * then names the upload. Memory is bounded: the oldest uploads are evicted and their appends
 * retried.
 */
import { bytesIn } from '../../core/index.ts';
import { notReady } from './passing.ts';

/** The size of one part; smaller batches are sent with their request. */
export const PART_BYTES = 8 * 1024 * 1024;
/** The total bytes of uploads waiting for their request. */
const HELD_BYTES_MAX = 256 * 1024 * 1024;

interface Upload {
  readonly parts: Uint8Array[];
  bytes: number;
}

export class Uploads {
  readonly #held = new Map<string, Upload>();
  #bytes = 0;

  /** Stores the part that begins at byte `at`; a part at 0 restarts the upload. */
  put(upload: string, at: number, part: readonly Uint8Array[]): void {
    if (at === 0) this.#drop(upload);
    const held = this.#held.get(upload) ?? { parts: [], bytes: 0 };
    if (held.bytes !== at) throw notReady(upload, `${held.bytes} bytes have arrived, not ${at}`);
    const bytes = bytesIn(part);
    held.parts.push(...part);
    held.bytes += bytes;
    this.#bytes += bytes;
    this.#held.delete(upload);
    this.#held.set(upload, held);
    for (const oldest of this.#held.keys()) {
      if (this.#bytes <= HELD_BYTES_MAX) break;
      this.#drop(oldest);
    }
  }

  /** Removes an upload and returns its bytes. @throws REPLICA_NOT_READY */
  take(upload: string): readonly Uint8Array[] {
    const held = this.#held.get(upload);
    if (held === undefined) throw notReady(upload, 'its data has not arrived');
    this.#drop(upload);
    return held.parts;
  }

  #drop(upload: string): void {
    this.#bytes -= this.#held.get(upload)?.bytes ?? 0;
    this.#held.delete(upload);
  }
}
