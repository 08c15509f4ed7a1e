/**
 * An outgoing channel: keeps one producer task connected to one consumer task, wherever that runs.
 *
 * Invariants
 * W1  A refusal or a lost connection is retried with backoff, or at once when the routes change. A
 *     consumer that is starting is polled often, because everything upstream stalls until it is
 *     ready.
 * W2  A fence ends the producing attempt: a newer one has replaced it.
 * W3  A request for a range fails when the channel closes, and is not repeated.
 */
import { type Clock, type Fault, fault, type Logger, type Timer } from '../../core/index.ts';
import type { Attempt } from '../../job/index.ts';
import type { Connection } from '../../transport/index.ts';
import type {
  Ack,
  ChannelHint,
  ChannelRangeReply,
  ChannelReady,
  ChannelRefused,
  ChannelTaken,
  ChannelTurned,
  EndAck,
  Fenced,
} from '../../wire/index.ts';
import type { ChannelPort } from './output-port.ts';
import type { Peers } from './peers.ts';

const RETRY_MS_MIN = 20;
const RETRY_MS_MAX = 1000;
/** The polling interval for a consumer that is starting. */
export const STARTING_MS = 50;

/** Where a consumer task is: an address, `finished` when it needs nothing more, null when unknown. */
export type Route = { readonly address: string } | 'finished' | null;

/** The channel messages that a consumer sends. */
export type FromConsumer =
  | ChannelHint
  | ChannelRangeReply
  | ChannelTaken
  | ChannelTurned
  | ChannelReady
  | ChannelRefused
  | Ack
  | EndAck
  | Fenced;

type Wire =
  | { readonly kind: 'waiting'; timer: Timer | null }
  | { readonly kind: 'connecting' }
  | {
      readonly kind: 'opening' | 'open';
      readonly connection: Connection;
      readonly number: number;
      readonly toEpoch: number;
    }
  | { readonly kind: 'over' };

export interface OutboundChannelOptions {
  readonly peers: Peers;
  readonly clock: Clock;
  readonly log: Logger;
  route(from: Attempt, port: ChannelPort): Route;
  /** Gives the channel its number on `connection`. */
  attach(connection: Connection, channel: OutboundChannel): number;
  detach(connection: Connection, number: number): void;
}

export class OutboundChannel {
  readonly #from: Attempt;
  readonly #port: ChannelPort;
  readonly #options: OutboundChannelOptions;
  #wire: Wire = { kind: 'waiting', timer: null };
  #pauseMs = RETRY_MS_MIN;
  #waiting = false;
  /** The requests for ranges that await a reply, by their id. */
  readonly #asked = new Map<number, (found: Uint8Array | null) => void>();
  #lastAskedId = 0;

  constructor(from: Attempt, port: ChannelPort, options: OutboundChannelOptions) {
    this.#from = from;
    this.#port = port;
    this.#options = options;
  }

  open(): void {
    const route = this.#options.route(this.#from, this.#port);
    if (route === null) return this.#retryLater();
    if (route === 'finished') return this.#consumerFinished();
    this.#wire = { kind: 'connecting' };
    this.#options.peers.get(route.address).then(
      (connection) => this.#connected(connection),
      (reason: Fault) => {
        this.#options.log.debug('a channel is waiting to reconnect', { reason: reason.message });
        if (this.#wire.kind === 'connecting') this.#retryLater();
      },
    );
  }

  retryNow(): void {
    if (this.#wire.kind !== 'waiting') return;
    this.#wire.timer?.cancel();
    this.open();
  }

  /** Handles a consumer's message. A protocol violation fails the attempt, not the node. */
  receive(message: FromConsumer): void {
    try {
      this.#hear(message);
    } catch (error) {
      this.close();
      this.#port.broken(error);
    }
  }

  #hear(message: FromConsumer): void {
    const wire = this.#wire;
    if (wire.kind !== 'opening' && wire.kind !== 'open') return;
    const { sender } = this.#port;
    switch (message.kind) {
      case 'channel-ready':
        // `watermark` is the protocol's name for the committed sequence number
        if (!sender.opened(message.toEpoch, message.watermark, message.credit)) {
          return this.#tryAgain();
        }
        this.#wire = { ...wire, kind: 'open', toEpoch: message.toEpoch };
        this.#pauseMs = RETRY_MS_MIN;
        this.sendTurn();
        this.sendCaughtUp();
        this.#port.askForRange = (wanted) => this.#askForRange(wanted);
        this.#port.opened();
        break;
      case 'ack':
        sender.acked(message.toEpoch, message.seq, message.credit);
        break;
      case 'end-ack':
        sender.endAcked();
        break;
      case 'channel-turned':
        this.#port.heardTurned(message.version);
        break;
      case 'channel-hint':
        if (message.newest.length > 0) return this.#port.hinted(message.newest);
        this.#port.isSatisfied = true;
        break;
      case 'channel-range-reply':
        this.#asked.get(message.id)?.(message.found.length > 0 ? message.found : null);
        this.#asked.delete(message.id);
        return;
      case 'channel-taken':
        return sender.taken(message.toEpoch, message.seq);
      case 'channel-refused':
        return this.#refused(message);
      case 'fenced':
        return this.#fenced(message.newest);
    }
    this.pump();
    this.#port.progressed();
  }

  /** Notifies the consumer of the current slot table, unless it is the initial one. */
  sendTurn(): void {
    const wire = this.#wire;
    const { turned } = this.#port;
    if (wire.kind !== 'open' || turned === null) return;
    const { connection, number: channel, toEpoch } = wire;
    const fromEpoch = this.#from.epoch;
    connection.send({ kind: 'channel-turn', channel, fromEpoch, toEpoch, ...turned });
  }

  sendCaughtUp(): void {
    const wire = this.#wire;
    const { caughtUpSeq: seq } = this.#port;
    if (wire.kind !== 'open' || seq === null) return;
    const { connection, number: channel, toEpoch } = wire;
    const fromEpoch = this.#from.epoch;
    connection.send({ kind: 'channel-caught-up', channel, fromEpoch, toEpoch, seq });
  }

  async #askForRange(wanted: Uint8Array): Promise<Uint8Array | null> {
    const wire = this.#wire;
    if (wire.kind !== 'open') return null;
    const { connection, number: channel, toEpoch } = wire;
    const id = ++this.#lastAskedId;
    const { promise, resolve } = Promise.withResolvers<Uint8Array | null>();
    this.#asked.set(id, resolve);
    connection.send({ kind: 'channel-range', channel, toEpoch, id, wanted });
    return promise;
  }

  /** No reply will come once the channel has closed (W3). */
  #failRequests(): void {
    this.#port.askForRange = null;
    for (const resolve of this.#asked.values()) resolve(null);
    this.#asked.clear();
  }

  /** Sends whatever the sender offers. */
  pump(): void {
    const wire = this.#wire;
    if (wire.kind !== 'open') return;
    const { connection, number: channel, toEpoch } = wire;
    const fromEpoch = this.#from.epoch;
    for (;;) {
      if (this.#held(connection)) return;
      const step = this.#port.sender.take();
      if (step === null) return;
      if (step.kind === 'end') {
        connection.send({ kind: 'end', channel, fromEpoch, toEpoch, lastSeq: step.lastSeq });
        continue;
      }
      const { firstSeq, count, bytes: block } = step.block;
      connection.send({ kind: 'data', channel, fromEpoch, toEpoch, firstSeq, count, block });
    }
  }

  /** True while `connection` is backpressured; pumping resumes when it drains. */
  #held(connection: Connection): boolean {
    const drained = connection.drained();
    if (drained === null) return false;
    if (this.#waiting) return true;
    this.#waiting = true;
    void drained.then(() => {
      this.#waiting = false;
      this.pump();
    });
    return true;
  }

  lost(): void {
    if (this.#wire.kind === 'over') return;
    this.#failRequests();
    this.#port.sender.closed();
    this.#retryLater();
  }

  close(): void {
    this.#leave();
    this.#wire = { kind: 'over' };
  }

  #connected(connection: Connection): void {
    if (this.#wire.kind !== 'connecting') return;
    if (this.#options.peers.hasLost(connection)) return this.#retryLater(); // reported only once
    const number = this.#options.attach(connection, this);
    this.#wire = { kind: 'opening', connection, number, toEpoch: 0 };
    this.#port.sender.opening();
    const { job, stage, index, epoch } = this.#from;
    connection.send({
      kind: 'channel-open',
      channel: number,
      job,
      fromStage: stage,
      fromIndex: index,
      fromEpoch: epoch,
      toStage: this.#port.toStage,
      toIndex: this.#port.toIndex,
    });
  }

  #refused({ reason, newest }: ChannelRefused): void {
    if (reason === 'fenced') return this.#fenced(newest);
    if (reason === 'finished') return this.#consumerFinished();
    if (reason === 'busy') this.#pauseMs = STARTING_MS;
    this.#tryAgain();
  }

  #tryAgain(): void {
    this.#leave();
    this.#port.sender.closed();
    this.#retryLater();
  }

  #consumerFinished(): void {
    this.close();
    this.#port.sender.consumerFinished();
    this.#port.opened();
    this.#port.progressed();
  }

  #fenced(newest: number): void {
    const { job, stage, index, epoch } = this.#from;
    this.close();
    const writer = `${job}/${stage}-${index}`;
    this.#port.broken(fault('FENCED', { writer, name: 'a channel', epoch, newest }));
  }

  #leave(): void {
    this.#failRequests();
    const wire = this.#wire;
    if (wire.kind === 'waiting') wire.timer?.cancel();
    if (wire.kind === 'opening' || wire.kind === 'open') {
      this.#options.detach(wire.connection, wire.number);
    }
  }

  #retryLater(): void {
    const timer = this.#options.clock.timer(this.#pauseMs, () => this.open());
    this.#wire = { kind: 'waiting', timer };
    this.#pauseMs = Math.min(this.#pauseMs * 2, RETRY_MS_MAX);
  }
}
