import type { Fault } from '../core/index.ts';
import type { Message } from '../wire/index.ts';

/** The peer, as it introduced itself. */
export interface Peer {
  /** Node id: `host:port#boot id`. */
  readonly node: string;
  readonly role: 'node' | 'client';
  /** The highest term that it knew then. */
  readonly term: number;
}

/** How a transport introduces its own node. */
export interface Identity {
  readonly node: string;
  readonly role: 'node' | 'client';
  term(): number;
}

/** The events of a connection. */
export interface ConnectionHandler {
  /**
   * The next message, in the order sent. Throwing a Fault closes this connection with it, for the
   * peer to read; anything else thrown is a bug and is not caught.
   */
  message(message: Message): void;
  /** Once, after the last message: null when one side just closed, else what went wrong. */
  closed(reason: Fault | null): void;
}

/** An ordered, reliable stream of messages to and from one peer. */
export interface Connection {
  /** Node id of the peer. */
  readonly peer: string;
  readonly remote: Peer;
  /** The protocol version that both sides speak. */
  readonly version: number;
  /**
   * Queues `message`; after the end of the connection it is dropped. Blocks are handed on, not
   * copied: they must not change any more.
   * @throws fault WIRE_INVALID when the message cannot be written down
   */
  send(message: Message): void;
  /** Bytes queued here and not yet taken by the other side or by the network. */
  readonly queuedBytes: number;
  /** null while there is room to send; otherwise a promise for a short queue or the end of the connection. */
  drained(): Promise<void> | null;
  /** Begins to read messages; called once. */
  serve(handler: ConnectionHandler): void;
  /** Ends the connection after what is queued; with a reason when something is wrong. */
  close(reason?: string): void;
}

export interface Listener {
  /** The address that it listens on, with the real port. */
  readonly address: string;
  /** Stops listening. Accepted connections stay open. */
  close(): Promise<void>;
}

export interface Transport {
  /**
   * Calls `accept` with each peer that has introduced itself.
   * @throws faults PORT_IN_USE, ADDRESS_INVALID, KEY_REQUIRED, LISTEN_FAILED
   */
  listen(address: string, accept: (connection: Connection) => void): Promise<Listener>;
  /**
   * @throws faults PEER_UNREACHABLE, PROTOCOL_VERSION, ADDRESS_INVALID; the signal's reason
   */
  connect(address: string, signal?: AbortSignal): Promise<Connection>;
}
