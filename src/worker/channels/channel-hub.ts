/**
 * Moves blocks between the tasks of this node and those of other nodes.
 *
 * Outgoing: every `ChannelPort` passed to `connect` stays connected to the task that the routes
 * name, over one connection per address, until the port is closed. Incoming: a channel that a peer
 * opens is attached to the inbox of the task it names.
 *
 * Invariants
 * H1  A channel belongs to one connection and closes with it. A reopened channel resumes at the
 *     consumer's committed sequence number, so nothing depends on what a lost connection delivered.
 * H2  Every frame names both attempts. A frame that is not addressed to the task's current attempt
 *     never reaches its inbox.
 * H3  Only an unfenced attempt can replace its task's channel, so a zombie disturbs nothing.
 */
import type { Clock, Logger } from '../../core/index.ts';
import type { Attempt } from '../../job/index.ts';
import type { Connection } from '../../transport/index.ts';
import type {
  Ack,
  ChannelCaughtUp,
  ChannelHint,
  ChannelOpen,
  ChannelRange,
  ChannelRangeReply,
  ChannelReady,
  ChannelRefused,
  ChannelTaken,
  ChannelTurn,
  ChannelTurned,
  Data,
  End,
  EndAck,
  Fenced,
  Message,
} from '../../wire/index.ts';
import type { InboundLink, Inbox } from './inbox.ts';
import { OutboundChannel, type Route } from './outbound-channel.ts';
import type { ChannelPort } from './output-port.ts';
import type { Peers } from './peers.ts';

/** Splits per `channel-hint`, which keeps it below the frame limit whatever their names. */
const HINTS_MAX = 60;
const NOTHING = new Uint8Array(0);

/** The consumer that a channel names, as this node knows it. */
export type Consumer =
  | { readonly kind: 'unknown' }
  /** its input is complete, so it needs nothing more */
  | { readonly kind: 'finished' }
  | { readonly kind: 'starting' }
  | {
      readonly kind: 'ready';
      readonly inbox: Inbox;
      readonly epoch: number;
      /** index of the producer in the inbox, or -1 */
      readonly producer: number;
    };

export interface ChannelHubOptions {
  readonly peers: Peers;
  readonly clock: Clock;
  readonly log: Logger;
  consumer(open: ChannelOpen): Consumer;
  route(from: Attempt, port: ChannelPort): Route;
}

interface Inbound {
  readonly inbox: Inbox;
  readonly producer: number;
  readonly epoch: number;
  readonly link: InboundLink;
}

/** Messages that belong to channels. */
export type ChannelMessage =
  | ChannelCaughtUp
  | ChannelHint
  | ChannelOpen
  | ChannelRange
  | ChannelRangeReply
  | ChannelReady
  | ChannelRefused
  | ChannelTaken
  | ChannelTurn
  | ChannelTurned
  | Data
  | Ack
  | End
  | EndAck
  | Fenced;

export function isChannelMessage(message: Message): message is ChannelMessage {
  switch (message.kind) {
    case 'channel-caught-up':
    case 'channel-hint':
    case 'channel-open':
    case 'channel-range':
    case 'channel-range-reply':
    case 'channel-ready':
    case 'channel-refused':
    case 'channel-taken':
    case 'channel-turn':
    case 'channel-turned':
    case 'data':
    case 'ack':
    case 'end':
    case 'end-ack':
    case 'fenced':
      return true;
    default:
      return false;
  }
}

export class ChannelHub {
  readonly #options: ChannelHubOptions;
  readonly #outbound = new Map<Connection, Map<number, OutboundChannel>>();
  readonly #inbound = new Map<Connection, Map<number, Inbound>>();
  readonly #channels = new Set<OutboundChannel>();
  #nextChannel = 1;

  constructor(options: ChannelHubOptions) {
    this.#options = options;
  }

  /** Keeps `port` of the attempt `from` connected until it is closed. */
  connect(from: Attempt, port: ChannelPort): void {
    const channel = new OutboundChannel(from, port, {
      ...this.#options,
      attach: (connection, made) => this.#attach(connection, made),
      detach: (connection, number) => this.#outbound.get(connection)?.delete(number),
    });
    this.#channels.add(channel);
    port.detach = () => {
      channel.close();
      this.#channels.delete(channel);
    };
    port.wake = () => channel.pump();
    port.sendTurn = () => channel.sendTurn();
    port.sendCaughtUp = () => channel.sendCaughtUp();
    channel.open();
  }

  /** Routes have changed: channels that wait try again now. */
  routesChanged(): void {
    for (const channel of this.#channels) channel.retryNow();
  }

  /** Drops the channels into `inbox`, whose attempt has ended; their producers reopen them. */
  disconnect(inbox: Inbox): void {
    for (const channels of this.#inbound.values()) {
      for (const [number, inbound] of channels) {
        if (inbound.inbox !== inbox) continue;
        channels.delete(number);
        inbound.link.reset();
      }
    }
  }

  /** Handles a channel message from `connection`, for an inbound or an outbound channel. */
  receive(connection: Connection, message: ChannelMessage): void {
    switch (message.kind) {
      case 'channel-open':
        return this.#accept(connection, message);
      case 'data':
      case 'end':
      case 'channel-turn':
      case 'channel-caught-up':
        return this.#consume(connection, message);
      case 'channel-range':
        return this.#fetchRange(connection, message);
      default:
        this.#outbound.get(connection)?.get(message.channel)?.receive(message);
    }
  }

  /** `connection` is gone, and its channels with it (H1). */
  lost(connection: Connection): void {
    for (const { inbox, producer, link } of this.#inbound.get(connection)?.values() ?? []) {
      inbox.lost(producer, link);
    }
    this.#inbound.delete(connection);
    const channels = this.#outbound.get(connection);
    this.#outbound.delete(connection);
    for (const channel of channels?.values() ?? []) channel.lost();
  }

  #attach(connection: Connection, channel: OutboundChannel): number {
    const number = this.#nextChannel;
    this.#nextChannel = (this.#nextChannel % 0xffff_ffff) + 1;
    mapIn(this.#outbound, connection).set(number, channel);
    return number;
  }

  #accept(connection: Connection, open: ChannelOpen): void {
    const { channel } = open;
    const consumer = this.#options.consumer(open);
    const refuse = (reason: ChannelRefused['reason'], newest = open.fromEpoch): void =>
      connection.send({ kind: 'channel-refused', channel, reason, newest });
    if (consumer.kind === 'finished') return refuse('finished');
    if (consumer.kind === 'starting') return refuse('busy');
    if (consumer.kind === 'unknown' || consumer.producer < 0) return refuse('unknown-task');
    const { inbox, epoch, producer } = consumer;
    const link: InboundLink = {
      ready: (committedSeq, credit, taken) => {
        const toEpoch = epoch;
        if (taken > committedSeq) {
          connection.send({ kind: 'channel-taken', channel, toEpoch, seq: taken });
        }
        connection.send({
          kind: 'channel-ready',
          channel,
          toEpoch,
          watermark: committedSeq,
          credit,
        });
      },
      ack: (seq, credit) => connection.send({ kind: 'ack', channel, toEpoch: epoch, seq, credit }),
      endAck: () => connection.send({ kind: 'end-ack', channel }),
      turned: (version) =>
        connection.send({ kind: 'channel-turned', channel, toEpoch: epoch, version }),
      hint: (newest) => sendHints(connection, channel, newest),
      satisfied: () => connection.send({ kind: 'channel-hint', channel, newest: [] }),
      fenced: (newest) => connection.send({ kind: 'fenced', channel, newest }),
      reset: () => {
        this.#inbound.get(connection)?.delete(channel);
        refuse('busy');
      },
    };
    // (H3) a fenced attempt must not take the channel of its successor away
    if (!inbox.open(producer, open.fromEpoch, link)) return;
    this.#replaced(inbox, producer);
    mapIn(this.#inbound, connection).set(channel, { inbox, producer, epoch, link });
  }

  /**
   * Drops a producer's previous channel when it opens a new one. The producer is notified, because
   * a delayed open on an abandoned connection can displace the channel that is in use.
   */
  #replaced(inbox: Inbox, producer: number): void {
    for (const channels of this.#inbound.values()) {
      for (const [number, inbound] of channels) {
        if (inbound.inbox !== inbox || inbound.producer !== producer) continue;
        channels.delete(number);
        inbound.link.reset();
      }
    }
  }

  /** A stale request gets no reply, because its producer has been told to reopen the channel. */
  #fetchRange(connection: Connection, { channel, toEpoch, id, wanted }: ChannelRange): void {
    const inbound = this.#inbound.get(connection)?.get(channel);
    if (inbound === undefined || inbound.epoch !== toEpoch) return;
    const { inbox, producer } = inbound;
    const reply = (found: Uint8Array | null): void => {
      if (this.#inbound.get(connection)?.get(channel) !== inbound) return;
      connection.send({ kind: 'channel-range-reply', channel, id, found: found ?? NOTHING });
    };
    inbox.fetchRange(producer, wanted).then(reply).catch(inbox.broken);
  }

  #consume(connection: Connection, message: Data | End | ChannelTurn | ChannelCaughtUp): void {
    const inbound = this.#inbound.get(connection)?.get(message.channel);
    if (inbound === undefined || inbound.epoch !== message.toEpoch) return; // stale frame (H2)
    const { inbox, producer, link } = inbound;
    try {
      if (message.kind === 'data') inbox.data(producer, link, message);
      else if (message.kind === 'channel-turn') inbox.turn(producer, message);
      else if (message.kind === 'channel-caught-up') inbox.caughtUp(producer, message);
      else inbox.end(producer, link, message.fromEpoch, message.lastSeq);
    } catch (error) {
      inbox.broken(error);
    }
  }
}

/** Sends as many messages as needed, with times clamped to the protocol's range. */
function sendHints(
  connection: Connection,
  channel: number,
  times: Readonly<Record<string, number>>,
): void {
  const all = Object.entries(times).map(([split, time]): [string, number] => [
    split,
    Math.max(Number.MIN_SAFE_INTEGER, Math.min(Number.MAX_SAFE_INTEGER, Math.floor(time))),
  ]);
  for (let at = 0; at < all.length; at += HINTS_MAX) {
    connection.send({ kind: 'channel-hint', channel, newest: all.slice(at, at + HINTS_MAX) });
  }
}

function mapIn<K, V>(maps: Map<K, Map<number, V>>, key: K): Map<number, V> {
  const found = maps.get(key);
  if (found !== undefined) return found;
  const made = new Map<number, V>();
  maps.set(key, made);
  return made;
}
