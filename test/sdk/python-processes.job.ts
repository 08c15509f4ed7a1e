/** The Python modules that start processes. */
import { JOB_MODULES } from './job-modules.ts';
import { testModules } from './python-modules.ts';

testModules(JOB_MODULES.processes);
