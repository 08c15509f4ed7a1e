/**
 * The durable record of how much of a sink's output log has reached an external system. It is a
 * HyDFS file in which each entry is the whole state as a line of JSON, so only the last one counts.
 */
import { text as readText } from 'node:stream/consumers';
import { type FileSystem, type FileWriter, lengthOf } from '../../hydfs/index.ts';
import { deliveryFileName, type SinkRef } from '../../job/index.ts';

/** The log is trimmed after so many bytes. */
const TRIM_BYTES = 4 * 1024 * 1024;

export interface DeliveryState {
  /** The output log has arrived up to this byte offset. */
  readonly delivered: number;
  /** The number of results before that offset. */
  readonly results: number;
  /** The state set by the control lines before `delivered` (`LogPosition`). */
  readonly types?: string | undefined;
  readonly inTransaction?: boolean | undefined;
  /** The end of the batch that may or may not have arrived; null if there is none. */
  readonly pending: number | null;
  /** The numbers of the undelivered results that the destination has rejected. */
  readonly skipped: readonly number[];
  /** How many results the destination has rejected in total. */
  readonly rejected: number;
  /** The latest rejections, until their dead letters are known to have been written. */
  readonly letters: readonly { readonly result: number; readonly reason: string }[];
  /**
   * For the lead of a group, or in a new version: the next commit needs results that are not in the
   * output logs yet.
   */
  readonly awaitsInput?: boolean;
  /** Only in a new version: the ends of the first batches of this sink or its group (`rehearsal.ts`). */
  readonly rehearsed?: readonly number[];
  /** How long the latest batch took to arrive. A source that batches its input allows for that. */
  readonly tookMs?: number;
  /** A value that the connector has stored for itself; see `DestinationOptions`. */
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
  const length = await deliveryLogBytes(fs, sink);
  let state = START;
  if (length === 0) return state;
  for await (const { kind, data } of fs.entries(name, { fromOffset: length - 1 })) {
    if (kind === 'append') state = JSON.parse(Buffer.from(data).toString()) as DeliveryState;
  }
  return state;
}

/** The length of a sink's delivery log, which grows with each change of its state. */
export async function deliveryLogBytes(
  fs: Pick<FileSystem, 'stat'>,
  sink: SinkRef,
): Promise<number> {
  return (await lengthOf(fs, deliveryFileName(sink))) ?? 0;
}

/** Like `readDelivery`, for a client, which cannot read single entries and so reads the whole log. */
export async function readDeliveryAsClient(
  fs: Pick<FileSystem, 'stat' | 'read'>,
  sink: SinkRef,
): Promise<DeliveryState> {
  const name = deliveryFileName(sink);
  if (!(await lengthOf(fs, name))) return START;
  const { trimmedTo: from, length: to } = await fs.stat(name);
  const text = await readText(fs.read(name, { from, to }));
  const lastLineStart = text.trimEnd().lastIndexOf('\n') + 1;
  return JSON.parse(text.slice(lastLineStart)) as DeliveryState;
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

  /** Appends the state with `change` applied. Calls must not overlap. @throws FENCED */
  async write(change: Partial<DeliveryState>): Promise<void> {
    const state = { ...this.state, ...change };
    const entry = Buffer.from(`${JSON.stringify(state)}\n`);
    const { name } = this.#writer;
    this.#untrimmed += entry.length;
    const isTrimDue = this.#untrimmed >= TRIM_BYTES;
    const lengthBefore = isTrimDue ? (await this.#fs.stat(name)).length : null;
    this.#seq += 1;
    await this.#writer.append({ seq: this.#seq, parts: [entry] });
    this.state = state;
    if (lengthBefore === null) return;
    this.#untrimmed = 0;
    // The entry before stays too, since `readDelivery` may have just taken the length.
    await this.#fs.trim(name, lengthBefore - 1);
  }
}
