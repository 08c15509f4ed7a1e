/**
 * Why a node cannot join. Datagrams cannot say it; a connection can. The seeds are tried over TCP, until
 * the cluster has answered and one of them speaks with this node: a wrong key, another version or clocks
 * too far apart are told in their own words, once each. Membership alone would not notice another
 * version, nor a network that lets only datagrams through. That nobody listens is told there already.
 */
import * as z from 'zod';
import { type Clock, fault, isFault, type Logger, reasonOf, type Timer } from '../../core/index.ts';
import { CLOCK_TOLERANCE_S, type MembershipDriver } from '../../membership/index.ts';
import { openRpc, type RpcMethods, type Transport, unary } from '../../transport/index.ts';

/** Between two looks for the reason. */
const CHECK_MS = 3000;
const CLOCK = 'cluster.clock';

export interface SeedWatchOptions {
  readonly seeds: readonly string[];
  readonly transport: Transport;
  readonly membership: Pick<MembershipDriver, 'joined'>;
  readonly clock: Clock;
  readonly log: Logger;
}

/** What a node answers to one that cannot join. */
export function clockMethods(clock: Clock): RpcMethods {
  return { [CLOCK]: unary(z.strictObject({}), async () => clock.wall()) };
}

/** Begins to look after a while; the result ends it. */
export function watchSeeds(options: SeedWatchOptions): () => void {
  const { seeds, membership, clock, log } = options;
  const over = new AbortController();
  const warned = new Set<string>();
  let timer: Timer | null = null;
  let joined = false;
  void membership.joined.then(() => {
    joined = true;
  });
  const warn = (error: unknown): void => {
    const reason = reasonOf(error);
    if (!isAbsence(error) && !warned.has(reason)) log.error(`not in the cluster yet: ${reason}`);
    warned.add(reason);
  };
  const check = async (): Promise<void> => {
    const failures = await untilOneIsMet(options, over.signal);
    if (over.signal.aborted || (joined && failures === null)) return;
    failures?.forEach(warn);
    timer = clock.timer(CHECK_MS, () => void check());
  };
  if (seeds.length > 0) timer = clock.timer(CHECK_MS / 3, () => void check());
  return () => {
    over.abort();
    timer?.cancel();
  };
}

/** Tries one seed after the other; why none of them will do, or null when one does. */
async function untilOneIsMet(
  options: SeedWatchOptions,
  signal: AbortSignal,
): Promise<unknown[] | null> {
  const failures: unknown[] = [];
  for (const seed of options.seeds) {
    try {
      await meet(seed, options, signal);
      return null;
    } catch (error) {
      failures.push(error);
    }
  }
  return failures;
}

/** @throws why this node and the one at `address` do not understand each other */
async function meet(
  address: string,
  { transport, clock }: SeedWatchOptions,
  signal: AbortSignal,
): Promise<void> {
  const connection = await transport.connect(address, signal);
  try {
    const wall = z.number().parse(await openRpc(connection).call(CLOCK, {}, signal));
    const seconds = Math.round(Math.abs(wall - clock.wall()) / 1000);
    if (seconds > CLOCK_TOLERANCE_S) throw fault('CLOCK_DIFFERS', { address, seconds });
  } finally {
    connection.close();
  }
}

/** Nobody listens there. */
function isAbsence(error: unknown): boolean {
  if (!isFault(error, 'PEER_UNREACHABLE')) return false;
  return (
    error.cause instanceof Error && 'code' in error.cause && error.cause.code === 'ECONNREFUSED'
  );
}
