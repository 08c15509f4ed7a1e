import { isFault, reasonOf, sleep } from '../../core/index.ts';
import type { ReplicaContext } from './context.ts';
import type { PrimaryPoint } from './primary-point.ts';
import type { ReplicaRepair } from './replica-repair.ts';

/**
 * Compares the copies of each file in turn for the life of the store, so that bit rot is detected
 * before the other copies are lost.
 */
export async function scrub(
  context: ReplicaContext,
  repair: ReplicaRepair,
  points: () => Iterable<PrimaryPoint>,
): Promise<void> {
  const { limits, clock, ended, log } = context;
  if (limits.scrubMs === 0) return;
  while (!ended.aborted) {
    await sleep(clock, limits.scrubMs, ended);
    for (const point of points()) {
      for (const file of [...point.files.values()]) {
        if (ended.aborted) return;
        if (!point.active || point.files.get(file.name) !== file) continue;
        if (file.phase.kind !== 'open') continue;
        try {
          const { repaired } = await repair.merge({ point, file }, true);
          log.debug('compared the replicas of a file', {
            name: file.name,
            repaired: repaired.length,
          });
        } catch (error) {
          const facts = { name: file.name, reason: reasonOf(error) };
          if (isFault(error)) log.info('cannot compare the replicas of a file yet', facts);
          else log.error('comparing the replicas of a file failed', facts);
        }
        await sleep(clock, limits.scrubMs, ended);
      }
    }
  }
}
