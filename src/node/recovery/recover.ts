/**
 * Makes the data directory of a stopped node a cluster of its own.
 *
 * One record in the control log commits the recovery. Until then, only copies that the old cluster
 * does not use are moved, each atomically. So after a crash the same command reaches the same result.
 */
import { join } from 'node:path';
import {
  type Clock,
  closingAfter,
  fault,
  type Logger,
  type Random,
  randomId,
} from '../../core/index.ts';
import { moveCopy } from '../../hydfs/index.ts';
import {
  type DataDir,
  type Disk,
  dataDir,
  diskFault,
  errorCode,
  fencedDisk,
  lockDataDir,
  readLock,
} from '../../storage/index.ts';
import { readPeers, writePeers } from '../identity/peers-file.ts';
import { writeJsonFile } from '../json-file.ts';
import { planRecovery, type RecoveryPlan, recoveredState } from './plan-recovery.ts';
import { readSurvivor, type Survivor } from './survivor.ts';

/** Stands in the log until the node starts, which records its real address. */
const UNKNOWN_ADDRESS = '127.0.0.1:0';

export interface RecoverOptions {
  readonly data: string;
  /** Otherwise nothing is changed. */
  readonly isConfirmed: boolean;
  readonly stoppedLast: boolean;
  readonly disk: Disk;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
}

export interface RecoveryReport
  extends Pick<Survivor, 'address' | 'role' | 'voters' | 'decidedAt' | 'replacedBy'>,
    Pick<RecoveryPlan, 'points' | 'files' | 'jobs'> {
  readonly outcome: 'planned' | 'recovered' | 'not-needed';
  /** Holds this report and the copies that were set aside; null unless recovered. */
  readonly folder: string | null;
}

/** @throws RECOVERY_WHILE_RUNNING, NOTHING_TO_RECOVER, CONTROL_LOG_INVALID, DISK_* */
export async function recover(options: RecoverOptions): Promise<RecoveryReport> {
  const { disk, stoppedLast } = options;
  const dir = dataDir(options.data);
  const segments = await disk.list(dir.control).catch((error: unknown) => {
    if (errorCode(error) === 'ENOTDIR') return [];
    throw diskFault(error, 'listing', dir.control);
  });
  if (segments.length === 0) throw fault('NOTHING_TO_RECOVER', { dir: dir.root });
  const owner = await readLock(dir.root);
  if (owner !== null) throw fault('RECOVERY_WHILE_RUNNING', { dir: dir.root, pid: owner.pid });
  if (!options.isConfirmed) {
    const { survivor } = await readSurvivor(disk, dir);
    return reportOf(survivor, planRecovery(survivor, stoppedLast));
  }
  const lock = await lockDataDir(dir.root, { socket: dir.socket });
  return closingAfter(
    () => lock.release(),
    () => carryOut({ ...options, disk: fencedDisk(disk, lock) }, dir),
  );
}

async function carryOut(options: RecoverOptions, dir: DataDir): Promise<RecoveryReport> {
  const { disk, clock, random, log } = options;
  const { survivor, stored } = await readSurvivor(disk, dir);
  const plan = planRecovery(survivor, options.stoppedLast);
  if (!plan.isNeeded) return reportOf(survivor, plan);

  const id = randomId(random).slice(0, 12);
  const folder = join(dir.root, `recovery-${id}`);
  const report = reportOf(survivor, plan);
  await disk.mkdir(folder);
  await writeJsonFile(disk, join(folder, 'report.json'), report);
  const root = dir.hydfs;
  for (const copy of plan.setAside) {
    await moveCopy(disk, copy, { root, to: join(folder, copy.folder) });
  }
  for (const copy of plan.restored) await moveCopy(disk, copy, { root, to: join(root, 'files') });
  await writePeers(disk, dir.root, { ...(await readPeers(dir.root)), addresses: survivor.peers });
  const state = recoveredState(survivor, plan, { id, at: clock.wall() });
  await stored.replace({ disk, log, random }, state, survivor.address ?? UNKNOWN_ADDRESS);
  return { ...report, outcome: 'recovered', folder };
}

function reportOf(
  { address, role, voters, decidedAt, replacedBy }: Survivor,
  { isNeeded, points, files, jobs }: RecoveryPlan,
): RecoveryReport {
  const node = { address, role, voters, decidedAt, replacedBy };
  return {
    outcome: isNeeded ? 'planned' : 'not-needed',
    folder: null,
    ...node,
    points,
    files,
    jobs,
  };
}
