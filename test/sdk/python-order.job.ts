/** The Python modules that run window functions and other queries that depend on the order of rows. */
import { JOB_MODULES } from './job-modules.ts';
import { testModules } from './python-modules.ts';

testModules(JOB_MODULES.order);
