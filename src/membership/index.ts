/**
 * membership: decentralized discovery of the nodes of a cluster, and failure detection.
 *
 *   const datagrams = await openUdp({ bind: '10.0.0.1:7000', keyed: true, log });
 *   const seeds = ['10.0.0.2:7000'];
 *   const node = MembershipDriver.start({ datagrams, seeds, keys, clock, random, log });
 *   node.subscribe((event) => { if (event.kind === 'dead') recover(event.node); });
 *   await node.joined;
 *   node.switchMode('gossip', true);                 // for the whole cluster
 *   await node.leave();
 *
 * The driver is thin: `MembershipCore` makes every decision without IO, so it also runs in a
 * simulator. There are two failure detectors (`ping`: SWIM with Lifeguard, `gossip`: heartbeats),
 * each with or without suspicion, and a running cluster can switch between them. A reported death
 * is only a hint: a false positive may cost time, but never correctness.
 */
export { type Claim, keyOf, nodeIdOf, type Status, supersedes } from './claim.ts';
export { decodePacket, encodePacket, packetBytes } from './codec.ts';
export {
  DEAD_AFTER_MS_MAX,
  defaultConfig,
  type Lifeguard,
  type MembershipConfig,
} from './config.ts';
export { type CoreOptions, MembershipCore, type MemberView } from './core.ts';
export {
  type DatagramReceiver,
  type Datagrams,
  openUdp,
  reachable,
  type UdpOptions,
} from './datagrams.ts';
export {
  type DriverOptions,
  type DropReason,
  MembershipDriver,
  type MembershipListener,
  type MembershipStats,
} from './driver.ts';
export type { DeathCause, Effect, MemberEvent, NodeRef } from './effects.ts';
export { HostNames } from './host-names.ts';
export { bindIp, mappedIp, peerIp } from './ip-addresses.ts';
export { DATAGRAM_BYTES_MAX, PACKET_BYTES_MAX, SEAL_BYTES } from './limits.ts';
export { type LoadFigures, loadFields, type MeasuredLoad } from './load.ts';
export type { Member } from './member.ts';
export { defaultMode, type Mode, type Protocol } from './mode.ts';
export type { Body, Packet, Sender } from './packet.ts';
export { type ProbeOrder, RandomOrder, ShuffledOrder } from './probe-order.ts';
export { CLOCK_TOLERANCE_S, type Freshness, ReplayGuard } from './replay-guard.ts';
export { type Rules, type SuspicionSpan, standardRules, suspicionMs } from './rules.ts';
export { Keyring, type Opened, openPacket, type Refusal, type Stamp, sealPacket } from './seal.ts';
