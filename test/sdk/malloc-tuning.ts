/** The environment for Python processes that run many small statements: the allocator settings of a job's query. */
import { QUERY_ALLOCATORS } from '../../src/operator/command/query.ts';
import { largePages } from '../helpers/processes.ts';

export const MALLOC_TUNING = { ...QUERY_ALLOCATORS, ...largePages };
