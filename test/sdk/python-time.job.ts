/** The Python modules that run many queries with event time or a clock. */
import { JOB_MODULES } from './job-modules.ts';
import { testModules } from './python-modules.ts';

testModules(JOB_MODULES.time);
