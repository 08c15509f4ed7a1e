/** The Python modules that count the stored rows that a change reads. */
import { JOB_MODULES } from './job-modules.ts';
import { testModules } from './python-modules.ts';

testModules(JOB_MODULES.costs);
