/** DuckDB spills to files with names, which a killed process cannot remove. `query_state.py` names their folders. */
import { readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';

/** Removes those that the process group `group` has left in `parent`; without `group`, those of all processes. */
export function removeSpillFolders(parent: string, group?: number): void {
  const prefix = group === undefined ? 'sql-spill-' : `sql-spill-${group}-`;
  for (const name of namesIn(parent)) {
    if (name.startsWith(prefix)) rmSync(join(parent, name), { recursive: true, force: true });
  }
}

/** None if the folder has been deleted, as the data directory may be before an operator exits. */
function namesIn(folder: string): string[] {
  try {
    return readdirSync(folder);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return [];
    throw error;
  }
}
