/** Measures a node's load, which membership spreads to the other nodes. */
import { type Closer, LoadMeter, type Timer } from '../../core/index.ts';
import type { MembershipDriver } from '../../membership/index.ts';
import { freeBytes } from '../../storage/index.ts';
import type { JobParts } from './job-parts.ts';
import type { BaseParts } from './node-base.ts';

/** How often the load figures of this node are renewed. */
const LOAD_MS = 1000;
/** The free disk space is checked once in this many measurements. */
const MEASUREMENTS_PER_DISK_CHECK = 10;
const MIB = 1024 * 1024;

export function measureLoad(
  { clock, dir }: BaseParts,
  membership: MembershipDriver,
  jobs: JobParts,
): Closer {
  const meter = new LoadMeter();
  let timer: Timer;
  let measurements = 0;
  let diskFreeMiB = 0;
  const checkDisk = async (): Promise<void> => {
    diskFreeMiB = (await freeBytes(dir.root).catch(() => 0)) / MIB; // 0: not known
  };
  const measure = (): void => {
    membership.setLoad({ ...meter.read(), ...jobs.load, diskFreeMiB });
    if (measurements % MEASUREMENTS_PER_DISK_CHECK === 0) void checkDisk();
    measurements += 1;
    timer = clock.timer(LOAD_MS, measure);
  };
  timer = clock.timer(LOAD_MS, measure);
  return () => {
    timer.cancel();
    meter.close();
  };
}
