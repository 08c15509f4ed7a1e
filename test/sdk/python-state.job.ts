/** The Python modules that run many queries to check their state, its cost and edits. */
import { JOB_MODULES } from './job-modules.ts';
import { testModules } from './python-modules.ts';

testModules(JOB_MODULES.state);
