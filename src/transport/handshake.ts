/**
 * The first message each way.
 *
 *   H1  The side that connected says hello with the versions it speaks; the other answers with the
 *       highest version both speak, or with a goodbye that says why not.
 *   H2  A stranger is answered nothing until its hello has been read. What is no hello is dropped
 *       without an answer.
 *   H3  A handshake ends once: with a link, or with the reason why there is none.
 *   H4  Who is refused for its versions says goodbye with its release, so that both logs name both.
 */

import type { Socket } from 'node:net';
import { type Clock, type Fault, fault, type Timer } from '../core/index.ts';
import {
  fromWireFault,
  HANDSHAKE_FRAME_BYTES_MAX,
  type Hello,
  type Message,
  PROTOCOL_VERSIONS,
  toWireFault,
  type Welcome,
  type WireFault,
  withReleases,
} from '../wire/index.ts';
import type { Identity } from './connection.ts';
import type { TransportLimits } from './limits.ts';
import { type CarrierEvents, Link } from './link.ts';
import { TcpCarrier } from './tcp-carrier.ts';

export interface HandshakeOptions {
  readonly socket: Socket;
  /** The address of the other side, for messages, before its name is known. */
  readonly address: string;
  readonly identity: Identity;
  readonly clock: Clock;
  readonly limits: TransportLimits;
  /** The fault of a socket that was lost before the handshake was done. */
  readonly explain: (address: string, error: Error | null) => Fault;
  /** H3: called once. */
  readonly done: (outcome: Link | Fault) => void;
}

/** The common part of both sides: the carrier's events until there is a link. */
abstract class Handshake implements CarrierEvents {
  protected readonly options: HandshakeOptions;
  protected readonly carrier: TcpCarrier;
  #isFinished = false;

  constructor(options: HandshakeOptions) {
    this.options = options;
    const { socket, clock, limits } = options;
    this.carrier = new TcpCarrier({
      socket,
      clock,
      lingerMs: limits.lingerMs,
      events: this,
      strangerBytesMax: HANDSHAKE_FRAME_BYTES_MAX,
    });
  }

  abstract received(message: Message): void;

  heard(): void {}

  progress(): void {}

  lost(_reason: string, error: Error | null): void {
    this.fail(this.options.explain(this.options.address, error));
  }

  invalid(problem: Fault): void {
    this.fail(problem);
  }

  /** Closes without an answer. */
  fail(reason: Fault): void {
    this.carrier.destroy();
    this.#finish(reason);
  }

  /** Closes with a goodbye that has the reason. */
  protected refuse(reason: Fault): void {
    this.carrier.send({ kind: 'goodbye', fault: toWireFault(reason) });
    this.carrier.end();
    this.#finish(reason);
  }

  protected agree({ node, term }: Hello | Welcome, role: 'node' | 'client', version: number): void {
    const { identity, clock, limits } = this.options;
    const link = new Link({
      carrier: this.carrier,
      remote: { node, role, term },
      version,
      self: identity.node,
      clock,
      limits,
    });
    this.carrier.accepted(link);
    this.#finish(link);
  }

  #finish(outcome: Link | Fault): void {
    if (this.#isFinished) return;
    this.#isFinished = true;
    this.options.done(outcome);
  }
}

/** The side that was connected to. */
export class Answering extends Handshake {
  /** Why the caller was refused, until it has said goodbye (H4). */
  #refusal: { readonly reason: Fault; readonly peer: string; readonly patience: Timer } | null =
    null;

  received(message: Message): void {
    if (this.#refusal !== null) this.#refused(message.kind === 'goodbye' ? message.fault : null);
    else if (message.kind === 'hello') this.#answer(message);
    else this.fail(fault('WIRE_INVALID', { problem: `${message.kind} came before hello` }));
  }

  override fail(reason: Fault): void {
    if (this.#refusal === null) super.fail(reason);
    else this.#refused(null);
  }

  #answer(hello: Hello): void {
    const { identity, clock, limits } = this.options;
    const version = commonVersion(hello.versions);
    if (version === null) {
      const reason = versionFault(hello.node, hello.versions, identity.node);
      this.carrier.send({ kind: 'goodbye', fault: toWireFault(reason) });
      const patience = clock.timer(limits.lingerMs, () => this.#refused(null));
      this.#refusal = { reason, peer: hello.node, patience };
    } else {
      const { node } = identity;
      this.carrier.send({ kind: 'welcome', version, node, term: identity.term() });
      this.agree(hello, hello.role, version);
    }
  }

  /** Ends a refused handshake; `said` is what the caller's goodbye gave as the reason. */
  #refused(said: WireFault | null): void {
    if (this.#refusal === null) return;
    const { reason, peer, patience } = this.#refusal;
    patience.cancel();
    super.fail(said === null ? reason : withReleases(reason, peer, said));
  }
}

/** The side that connected. `begin` when the stream can be written. */
export class Calling extends Handshake {
  override invalid(problem: Fault): void {
    const { address } = this.options;
    this.fail(fault('PEER_FOREIGN', { address, reason: String(problem.parameters.problem) }));
  }

  begin(): void {
    const { node, role, term } = this.options.identity;
    this.carrier.send({
      kind: 'hello',
      versions: [...PROTOCOL_VERSIONS],
      node,
      role,
      term: term(),
    });
  }

  received(message: Message): void {
    if (message.kind === 'welcome') this.#welcomed(message);
    else if (message.kind === 'goodbye' && message.fault !== null)
      this.refuse(fromWireFault(message.fault, this.options.address));
    else this.fail(fault('WIRE_INVALID', { problem: `${message.kind} came before welcome` }));
  }

  #welcomed(welcome: Welcome): void {
    const versions = [welcome.version, welcome.version] as const;
    if (commonVersion(versions) !== null) this.agree(welcome, 'node', welcome.version);
    else this.refuse(versionFault(welcome.node, versions, this.options.identity.node));
  }
}

/** The highest version in both ranges, or null. */
export function commonVersion([min, max]: readonly [number, number]): number | null {
  const highest = Math.min(max, PROTOCOL_VERSIONS[1]);
  return highest >= Math.max(min, PROTOCOL_VERSIONS[0]) ? highest : null;
}

function versionFault(peer: string, theirs: readonly [number, number], node: string): Fault {
  return fault('PROTOCOL_VERSION', {
    peer,
    theirs: range(theirs),
    node,
    ours: range(PROTOCOL_VERSIONS),
  });
}

function range([min, max]: readonly [number, number]): string {
  return min === max ? String(min) : `${min} to ${max}`;
}
