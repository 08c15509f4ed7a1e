/**
 * Streams a table's changes from its replication slot.
 *
 * 1. The slot advances only to positions that the job has made durable.
 * 2. The slot and the table's replica identity are checked at the start and then periodically.
 */
import type { Timer } from '../../core/index.ts';
import { unavailable } from '../external/errors.ts';
import { quoteName } from '../sql/statements.ts';
import { ChangeDecoder } from './change-decoder.ts';
import type { Inbox } from './inbox.ts';
import { type Lsn, parseLsn, parseWalMessage, statusUpdate } from './pgoutput.ts';
import { checkSlot, publicationName, slotName } from './replication-slot.ts';
import type { Sessions } from './snapshot.ts';
import type { ChangePosition, CheckedSource } from './source-options.ts';

/** Between status updates, and between positions that are logged without records. */
const TICK_MS = 1000;
const TICKS_PER_CHECK = 5;

export interface StreamEvents {
  /** `take` may have something new. */
  arrived(): void;
  failed(error: unknown): void;
  warn(message: string): Promise<void>;
}

export class ChangeStream {
  /** The end of the server's log at the last check. */
  serverLsn: Lsn;
  readonly #context: CheckedSource;
  readonly #sessions: Sessions;
  readonly #events: StreamEvents;
  readonly #decoder: ChangeDecoder;
  readonly #inbox: Inbox<Buffer>;
  #frames: Buffer[] = [];
  #next = 0;
  #taken: ChangePosition;
  #durable: Lsn = 0n;
  #confirmed: Lsn = 0n;
  #timer: Timer;
  #ticks = 0;
  #mayAdvance = true;
  #isChecking = false;
  #checking: Promise<void> = Promise.resolve();
  /** The server has started to send, so it accepts status updates. */
  #isStreaming = false;

  static async open(
    context: CheckedSource,
    sessions: Sessions,
    from: ChangePosition,
    events: StreamEvents,
  ): Promise<ChangeStream> {
    const serverLsn = await checkSlot(context, sessions.control, parseLsn(from.lsn));
    return new ChangeStream(context, sessions, { from, serverLsn }, events);
  }

  private constructor(
    context: CheckedSource,
    sessions: Sessions,
    { from, serverLsn }: { from: ChangePosition; serverLsn: Lsn },
    events: StreamEvents,
  ) {
    this.#context = context;
    this.#sessions = sessions;
    this.#events = events;
    this.#taken = from;
    this.serverLsn = serverLsn;
    this.#decoder = new ChangeDecoder(context, sessions.control, from, events.warn);
    const publication = quoteName(publicationName(context)).replaceAll("'", "''");
    this.#inbox = sessions.data.frames(
      `START_REPLICATION SLOT ${slotName(context)} LOGICAL ${from.lsn} (proto_version '1', publication_names '${publication}')`,
    );
    this.#timer = context.clock.timer(TICK_MS, () => this.#tick());
    this.#receive();
  }

  /** At most `most` records and the position after them; null if there is nothing to log. */
  async take(most: number): Promise<{ lines: Buffer[]; position: ChangePosition } | null> {
    const lines: Buffer[] = [];
    const frames = this.#frames;
    while (lines.length < most && this.#next < frames.length) {
      const line = await this.#decoder.decode(parseWalMessage(frames[this.#next]));
      this.#next += 1;
      if (line !== null) lines.push(Buffer.from(line));
    }
    if (frames.length > 0 && this.#next === frames.length) this.#receive();
    const { position } = this.#decoder;
    if (lines.length === 0 && (!this.#mayAdvance || position.lsn === this.#taken.lsn)) return null;
    this.#mayAdvance = false;
    this.#taken = position;
    return { lines, position };
  }

  /** Lets the server discard its log before `position`, with the next status update (1). */
  confirm(position: ChangePosition): void {
    this.#durable = parseLsn(position.lsn);
  }

  close(): void {
    this.#timer.cancel();
  }

  #receive(): void {
    [this.#frames, this.#next] = [[], 0];
    this.#inbox.take().then(
      (frames) => {
        if (frames === null) {
          return this.#fail(unavailable(this.#context, 'the server ended replication'));
        }
        this.#frames = frames;
        this.#isStreaming = true;
        this.#events.arrived();
      },
      (error: unknown) => this.#fail(error),
    );
  }

  /** A running check may have ended the stream itself. It must finish, and has the better reason. */
  #fail(error: unknown): void {
    void this.#checking.then(() => this.#events.failed(error));
  }

  #tick(): void {
    const { clock } = this.#context;
    this.#timer = clock.timer(TICK_MS, () => this.#tick());
    // A running check would take an advancing slot for the work of another client.
    if (!this.#isChecking) this.#confirmed = this.#durable;
    const [received, flushed] = [parseLsn(this.#taken.lsn), this.#confirmed];
    if (this.#isStreaming) {
      this.#sessions.data.sendFrame(statusUpdate({ received, flushed, wallMs: clock.wall() }));
    }
    this.#ticks += 1;
    if (this.#ticks % TICKS_PER_CHECK === 0 && !this.#isChecking) this.#check();
    this.#mayAdvance = true;
    if (this.#decoder.position.lsn !== this.#taken.lsn) this.#events.arrived();
  }

  /** (2) */
  #check(): void {
    this.#isChecking = true;
    this.#checking = checkSlot(
      this.#context,
      this.#sessions.control,
      parseLsn(this.#taken.lsn),
    ).then(
      (serverLsn) => {
        this.serverLsn = serverLsn;
        this.#isChecking = false;
      },
      (error: unknown) => this.#events.failed(error),
    );
  }
}
