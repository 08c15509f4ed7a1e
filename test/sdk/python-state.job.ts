/** The Python modules that store, index and inspect the state of queries. */
import { JOB_MODULES } from './job-modules.ts';
import { testModules } from './python-modules.ts';

testModules(JOB_MODULES.state);
