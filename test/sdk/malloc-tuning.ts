/** The environment for Python processes that run many small statements. */
import { largePages } from '../helpers/processes.ts';

/** DuckDB frees many small blocks after each statement, and malloc caches only seven of each size by default. */
export const MALLOC_TUNING = {
  GLIBC_TUNABLES: `${largePages.GLIBC_TUNABLES}:glibc.malloc.tcache_count=4000`,
};
