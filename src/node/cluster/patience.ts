/** How long the control log waits for each silent node: as long as the failure detector does. Pure. */
import type { ControlState } from '../../control/index.ts';
import type { MemberView } from '../../membership/index.ts';
import { isLiving } from './admission.ts';

/**
 * Milliseconds by address: the longer of this node's `--dead-after` and the other's.
 * A node that has died or left has none. Nor has a restarted one, until it is admitted again.
 */
export function patienceByAddress(
  members: readonly MemberView[],
  admitted: ControlState['nodes'],
  deadAfterMs: number,
): Map<string, number> {
  const patience = new Map<string, number>();
  for (const member of members) {
    const isAwaited = member.isSelf || (isLiving(member) && admitted.has(member.id));
    if (!isAwaited) continue;
    patience.set(member.address, Math.max(deadAfterMs, member.load?.deadAfterMs ?? 0));
  }
  return patience;
}
