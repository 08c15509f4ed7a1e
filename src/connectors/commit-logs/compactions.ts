/**
 * Follows a table whose rows are moved between files, as Delta Lake's OPTIMIZE does. The inputs and
 * the outputs of such a compaction hold the same rows, so a source must read one side of it, and
 * all of that side.
 *
 * 1. A source that has any row of the inputs *skips* the compaction: it reads the remaining inputs,
 *    and no output.
 * 2. Any other source reads the outputs.
 * 3. The choice follows from the files that the source has listed, and reading the chosen files
 *    never changes it. So a source that recovers chooses the same.
 * 4. A compaction no longer counts once an input has returned to the table, as by RESTORE.
 *
 * For {a, b} -> {c} and then {c, d} -> {e}, a source that has listed `a` reads b and d, one that
 * has listed `d` reads c, and a new one reads e.
 */
import { dirname } from 'node:path';
import type { Compaction, FileState } from './commit-log.ts';

/** The files of a table as a followed source sees them. */
export interface FollowedFiles {
  /**
   * The source keeps to the original files of the rows that it has begun to read, so their copies
   * are `absent`.
   */
  stateOf(path: string): FileState;
  /** Copies whose rows have been deleted or updated since. */
  readonly changedCopies: readonly string[];
  /** Files that have left the table, but that the source has yet to read. */
  readonly unreadOriginals: readonly string[];
  readonly skipped: readonly Compaction[];
}

/**
 * @param compactions oldest first
 * @param currentState of a file in the newest version of the table
 * @param listed the files that the source has listed before
 */
export function followCompactions(
  compactions: readonly Compaction[],
  currentState: (path: string) => FileState,
  listed: ReadonlySet<string>,
): FollowedFiles {
  // `copies` are the outputs of skipped compactions, and `compacted` are their inputs. `originals`
  // are the inputs that are not copies themselves.
  const originals = new Map<string, FileState>();
  const copies = new Set<string>();
  const compacted = new Map<string, FileState>();
  const skipped: Compaction[] = [];
  for (const compaction of withoutUndone(compactions, currentState)) {
    const { inputs, outputs } = compaction;
    const isSkipped = inputs.some(({ path }) => listed.has(path) || copies.has(path));
    if (!isSkipped) continue;
    skipped.push(compaction);
    for (const { path, state } of inputs) {
      compacted.set(path, state);
      if (!copies.has(path)) originals.set(path, state);
    }
    for (const path of outputs) copies.add(path);
  }
  // A file's state is a number as long as the table has all of its rows.
  const isIntact = (path: string): boolean =>
    typeof (compacted.get(path) ?? currentState(path)) === 'number';
  return {
    stateOf: (path) => (copies.has(path) ? 'absent' : (originals.get(path) ?? currentState(path))),
    changedCopies: [...copies].filter((path) => !isIntact(path)),
    unreadOriginals: [...originals.keys()].filter((path) => !listed.has(path)),
    skipped,
  };
}

/**
 * Drops each compaction with an input that has returned (4). Such an input is in the table now, or
 * is the input of a later compaction.
 */
function withoutUndone(
  compactions: readonly Compaction[],
  currentState: (path: string) => FileState,
): Compaction[] {
  const laterInputs = new Set<string>();
  const kept: Compaction[] = [];
  for (const compaction of compactions.toReversed()) {
    const paths = compaction.inputs.map(({ path }) => path);
    const isUndone = paths.some((path) => laterInputs.has(path) || currentState(path) !== 'absent');
    if (!isUndone) kept.push(compaction);
    for (const path of paths) laterInputs.add(path);
  }
  return kept.reverse();
}

/**
 * One commit compacts many partitions, but no row leaves its own, so a source can choose a side in
 * each. If the two sides have different folders, as when writers escape a value differently, the
 * compaction stays whole.
 */
export function byPartition(compaction: Compaction): Compaction[] {
  const inputsIn = Map.groupBy(compaction.inputs, ({ path }) => dirname(path));
  const outputsIn = Map.groupBy(compaction.outputs, (path) => dirname(path));
  const partitions: Compaction[] = [];
  for (const [folder, inputs] of inputsIn) {
    const outputs = outputsIn.get(folder);
    if (outputs === undefined) return [compaction];
    partitions.push({ inputs, outputs });
  }
  return partitions.length === outputsIn.size ? partitions : [compaction];
}
