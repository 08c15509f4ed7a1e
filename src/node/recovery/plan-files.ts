/**
 * Decides which of a survivor's copies the recovered cluster serves.
 *
 * 1. A replica has every append that was acknowledged while it was one. Its files are `held`.
 * 2. Any other copy may lack its end, or be of a file that was deleted since. The newest one of
 *    each file is served as `outdated`.
 * 3. An empty copy of that kind may be a refill that had just begun, so its file is `lost`.
 * 4. No copy is deleted. Those that are not served are set aside.
 */
import { pointConfig, RING_POINTS } from '../../control/index.ts';
import type { FoundCopy } from '../../hydfs/index.ts';
import type { Survivor } from './survivor.ts';

export interface RecoveredFile {
  /** For a corrupt copy, its folder in the store. */
  readonly name: string;
  readonly bytes: number;
  readonly status: 'held' | 'outdated' | 'lost' | 'corrupt';
}

export interface FilesPlan {
  /** The numbers of ring points that the survivor is a replica of, that had no files, and others. */
  readonly points: Readonly<Record<PointStatus, number>>;
  readonly files: readonly RecoveredFile[];
  /** Retired copies that are served again. */
  readonly restored: readonly FoundCopy[];
  readonly setAside: readonly FoundCopy[];
}

type PointStatus = 'held' | 'unused' | 'missing';

export function planFiles(survivor: Survivor): FilesPlan {
  const statuses = pointStatuses(survivor);
  const points = { held: 0, unused: 0, missing: 0 };
  for (const status of statuses) points[status] += 1;

  const files: RecoveredFile[] = [];
  const served = new Set<FoundCopy>();
  for (const copies of Map.groupBy(survivor.copies, ({ path }) => path).values()) {
    const isHeld = statuses[copies[0].point] === 'held';
    // A file that a replica has only among its retired copies was deleted.
    const best = isHeld ? copies.find(({ folder }) => folder === 'files') : newest(copies);
    if (best === undefined) continue;
    const file = describe(best, isHeld);
    files.push(file);
    // A corrupt replica stays, so that reading it fails with the cause.
    if (isHeld || file.status === 'outdated') served.add(best);
  }
  return {
    points,
    files: files.sort((a, b) => (a.name < b.name ? -1 : 1)),
    restored: [...served].filter(({ folder }) => folder === 'retired'),
    setAside: survivor.copies.filter((copy) => !served.has(copy)),
  };
}

function pointStatuses({ state, store, role, copies }: Survivor): PointStatus[] {
  const occupied = new Set(copies.map(({ point }) => point));
  return Array.from({ length: RING_POINTS }, (_, point) => {
    // The cluster has continued without a removed node, so any point may have been used since.
    if (role === 'removed') return 'missing';
    const config = pointConfig(state.hydfs.points, point);
    if (config?.replicas.includes(store)) return 'held';
    const isFresh = config === null || state.hydfs.fresh.has(point);
    return isFresh && !occupied.has(point) ? 'unused' : 'missing';
  });
}

function newest(copies: readonly FoundCopy[]): FoundCopy {
  const createdAt = ({ file }: FoundCopy): number => (file?.length ? file.createdAt : -1);
  const length = ({ file }: FoundCopy): number => file?.length ?? -1;
  return copies.toSorted((a, b) => createdAt(b) - createdAt(a) || length(b) - length(a))[0];
}

function describe({ file, folder, path }: FoundCopy, isHeld: boolean): RecoveredFile {
  if (file === null) return { name: `${folder}/${path}`, bytes: 0, status: 'corrupt' };
  const { name, length: bytes } = file;
  if (isHeld) return { name, bytes, status: 'held' };
  return { name, bytes, status: bytes > 0 ? 'outdated' : 'lost' };
}
