/**
 * Decides which copies a new primary must fetch. A pure function of the inventories.
 *
 * Within one configuration, all copies of a file are prefixes of one sequence, and each contains
 * every acknowledged entry, so the longest does too (PacificA, section 2.4). A file that only some
 * replicas have was being created or removed. Neither was acknowledged, since that requires every
 * replica. The file is kept, which is always safe.
 *
 * If the longest copy is unreadable, the next longest suffices: it also has every acknowledged
 * entry. If the unreadable copy is the local one, that is detected later, when its tail is sent to
 * a replica (N5 in `replica-repair.ts`).
 */
import type { FileExtent } from './stored-files.ts';

/** The files of one replica. */
export interface Inventory {
  readonly store: string;
  readonly files: readonly FileExtent[];
}

/** A copy on another store. */
export interface Source {
  readonly store: string;
  readonly extent: FileExtent;
  /** True when the local copy cannot be extended to match this one, and must be replaced. */
  readonly whole: boolean;
}

/** A file of which another store has a longer copy. */
export interface Fetch {
  readonly name: string;
  /** The copies that are longer or newer than the local one, best first. */
  readonly sources: readonly Source[];
  /** True when there is no copy here. */
  readonly absent: boolean;
}

/** What the primary lacks, given its own files and those of all other replicas. */
export function missingHere(own: readonly FileExtent[], others: readonly Inventory[]): Fetch[] {
  const here = new Map(own.map((file) => [file.name, file]));
  const sources = new Map<string, Source[]>();
  for (const { store, files } of others) {
    for (const extent of files) {
      const mine = here.get(extent.name);
      if (mine !== undefined && !isMore(extent, mine)) continue;
      const known = sources.get(extent.name) ?? [];
      const whole = mine === undefined || !continues(mine, extent);
      sources.set(extent.name, [...known, { store, extent, whole }]);
    }
  }
  return [...sources].map(([name, some]) => {
    const sorted = some.sort((a, b) => (isMore(b.extent, a.extent) ? 1 : -1));
    return { name, sources: sorted, absent: !here.has(name) };
  });
}

/** True when `copy` can extend `have`: it is the same file, and there is no gap. */
export function continues(have: FileExtent, copy: FileExtent): boolean {
  return have.createdAt === copy.createdAt && have.nextIndex >= copy.firstIndex;
}

/** True when `a` is the longer copy or, of two files with the same name, the newer. */
function isMore(a: FileExtent, b: FileExtent): boolean {
  if (a.createdAt !== b.createdAt) return a.createdAt > b.createdAt;
  return a.nextIndex > b.nextIndex;
}
