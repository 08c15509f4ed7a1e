/** The Python modules that compare many queries with their batch answer. */
import { JOB_MODULES } from './job-modules.ts';
import { testModules } from './python-modules.ts';

testModules(JOB_MODULES.rules);
