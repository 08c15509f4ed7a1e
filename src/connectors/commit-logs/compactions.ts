/**
 * Follows a table whose rows are moved between files, as Delta Lake's OPTIMIZE does. The inputs and the outputs of such a
 * compaction hold the same rows, so a source must read one side of it, and all of that side.
 *
 * 1. A source that has any row of the inputs *skips* the compaction: it reads the remaining inputs, and no output.
 * 2. Any other source reads the outputs.
 * 3. The choice follows from the files that the source has listed, and reading the chosen files never changes it. So
 *    nothing has to be stored, and a source that recovers chooses the same.
 *
 * For {a, b} -> {c} and then {c, d} -> {e}, a source that has listed `a` reads b and d, one that has listed `d` reads c,
 * and a new one reads e.
 */
import type { FileState, FollowedFiles } from './commit-log.ts';

export interface Compaction {
  /** Each with the state that it had before. */
  readonly inputs: ReadonlyMap<string, FileState>;
  readonly outputs: readonly string[];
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
  const originals = new Map<string, FileState>();
  const copies = new Set<string>();
  const compacted = new Map<string, FileState>();
  for (const { inputs, outputs } of compactions) {
    const isSkipped = [...inputs.keys()].some((path) => listed.has(path) || copies.has(path));
    if (!isSkipped) continue;
    for (const [path, state] of inputs) {
      compacted.set(path, state);
      if (!copies.has(path)) originals.set(path, state);
    }
    for (const path of outputs) copies.add(path);
  }
  const isIntact = (path: string): boolean =>
    typeof (compacted.get(path) ?? currentState(path)) === 'number';
  return {
    stateOf: (path) => (copies.has(path) ? 'absent' : (originals.get(path) ?? currentState(path))),
    changedCopies: [...copies].filter((path) => !isIntact(path)),
    unreadOriginals: [...originals.keys()].filter((path) => !listed.has(path)),
  };
}
