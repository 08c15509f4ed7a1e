/** The log of a sink's delivery. Each entry is the whole state, as JSON; only the newest counts. */
import { text as readText } from 'node:stream/consumers';
import { type FileSystem, type FileWriter, lengthOf } from '../../hydfs/index.ts';
import { deliveryFileName, type SinkRef } from '../../job/index.ts';

/** The log is trimmed after so many bytes. */
const TRIM_BYTES = 4 * 1024 * 1024;

export interface DeliveryState {
  /** The output log has arrived up to this offset, which is after so many results. */
  readonly delivered: number;
  readonly results: number;
  /** The state set by the control lines before `delivered` (`LogPosition`). */
  readonly types?: string | undefined;
  readonly inTransaction?: boolean | undefined;
  /** The end of the batch that may or may not have arrived; null if there is none. */
  readonly pending: number | null;
  /** The numbers of the undelivered results that the destination has rejected. */
  readonly skipped: readonly number[];
  /** How many it has ever rejected. */
  readonly rejected: number;
  /** The newest of these, whose dead letters may be missing. */
  readonly letters: readonly { readonly result: number; readonly reason: string }[];
  /** For the lead of a group, or in a new version: the next commit needs results that are not in the output logs yet. */
  readonly awaitsInput?: boolean;
  /** Only in a new version: the ends of the first batches of this sink or its group (`rehearsal.ts`). */
  readonly rehearsed?: readonly number[];
  /** How long the latest batch took to arrive. A source that rests leaves time for that. */
  readonly tookMs?: number;
  /** See `DestinationOptions`. */
  readonly remembered: unknown;
}

const START: DeliveryState = {
  delivered: 0,
  results: 0,
  pending: null,
  remembered: null,
  skipped: [],
  rejected: 0,
  letters: [],
};

export async function readDelivery(
  fs: Pick<FileSystem, 'stat' | 'entries'>,
  sink: SinkRef,
): Promise<DeliveryState> {
  const name = deliveryFileName(sink);
  const length = (await lengthOf(fs, name)) ?? 0;
  let state = START;
  if (length === 0) return state;
  for await (const { kind, data } of fs.entries(name, { fromOffset: length - 1 })) {
    if (kind === 'append') state = JSON.parse(Buffer.from(data).toString()) as DeliveryState;
  }
  return state;
}

/** The same for a client, which reads bytes and no entries. It reads all that has not been trimmed. */
export async function readDeliveryAsClient(
  fs: Pick<FileSystem, 'stat' | 'read'>,
  sink: SinkRef,
): Promise<DeliveryState> {
  const name = deliveryFileName(sink);
  if (!(await lengthOf(fs, name))) return START;
  const { trimmedTo: from, length: to } = await fs.stat(name);
  const text = await readText(fs.read(name, { from, to }));
  return JSON.parse(text.slice(text.trimEnd().lastIndexOf('\n') + 1)) as DeliveryState;
}

export class DeliveryLog {
  /** What is durable. */
  state: DeliveryState;
  readonly #fs: FileSystem;
  readonly #writer: FileWriter;
  #seq: number;
  #untrimmed = 0;

  private constructor(fs: FileSystem, writer: FileWriter, state: DeliveryState) {
    this.state = state;
    this.#fs = fs;
    this.#writer = writer;
    this.#seq = writer.position.seq;
  }

  /** Fences older attempts before it reads. @throws FENCED */
  static async open(fs: FileSystem, sink: SinkRef, epoch: number): Promise<DeliveryLog> {
    const writer = await fs.openWriter(deliveryFileName(sink), 'delivery', epoch, { create: true });
    const log = new DeliveryLog(fs, writer, await readDelivery(fs, sink));
    const { length, trimmedTo } = await fs.stat(writer.name);
    log.#untrimmed = length - trimmedTo;
    return log;
  }

  /** Not called again before it has resolved. @throws FENCED */
  async write(change: Partial<DeliveryState>): Promise<void> {
    const state = { ...this.state, ...change };
    const entry = Buffer.from(`${JSON.stringify(state)}\n`);
    const { length: bytes } = entry;
    const { name } = this.#writer;
    this.#untrimmed += bytes;
    const before = this.#untrimmed < TRIM_BYTES ? null : (await this.#fs.stat(name)).length;
    this.#seq += 1;
    await this.#writer.append({ seq: this.#seq, parts: [entry] });
    this.state = state;
    if (before === null) return;
    this.#untrimmed = 0;
    // The entry before stays too, since `readDelivery` may have just taken the length.
    await this.#fs.trim(name, before - 1);
  }
}
