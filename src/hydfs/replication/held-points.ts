/**
 * A store's in-memory state for each of its points: which primary's requests it accepts.
 *
 * K1 A request is accepted unless the store knows of a newer configuration (from the control log or
 *    a request) or is in another session. Versions and session numbers only increase.
 * K2 A session begins with a survey, which all its other requests require: a restarted replica has
 *    lost its sessions and is surveyed again.
 * K3 A session may continue under a new configuration if the primary stays the same.
 * K4 A fill, which copies a point to a joining store, is a session that begins with a fill number.
 *    If the number is new, or the store has restarted, existing files are retired first. A
 *    replica is never asked to discard.
 */

import type { PointConfig } from '../../control/index.ts';
import type { Refusal, Stamp, Why } from './messages.ts';

/** A point of this store. */
export interface HeldPoint {
  readonly point: number;
  version: number;
  session: number;
  /** The fill that the files came from; null when unknown. */
  fill: number | null;
}

/** Why a request with `stamp` is rejected (K1, K2); null when it is accepted. */
export function refusalOf(
  held: Readonly<HeldPoint>,
  config: PointConfig | null,
  stamp: Stamp,
  options: { readonly store: string; readonly begins: boolean },
): Refusal | null {
  const version = Math.max(held.version, config?.version ?? 0);
  const refused = (why: Why): Refusal => {
    return { kind: 'refused', point: stamp.point, why, version, session: held.session };
  };
  if (stamp.version < version) return refused('version');
  if (config?.version === stamp.version && !isIn(config, options.store)) {
    return refused('unknown-point');
  }
  if (options.begins) {
    const older = stamp.version === held.version && stamp.session <= held.session;
    return older ? refused('session') : null;
  }
  return stamp.session === held.session ? null : refused('session');
}

/** True when `store` holds the point, or is being filled. */
export function isIn(config: PointConfig, store: string): boolean {
  return config.replicas.includes(store) || config.joining.includes(store);
}
