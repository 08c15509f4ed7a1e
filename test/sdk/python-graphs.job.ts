/** The Python modules that run many jobs of Python steps. */
import { JOB_MODULES } from './job-modules.ts';
import { testModules } from './python-modules.ts';

testModules(JOB_MODULES.graphs);
