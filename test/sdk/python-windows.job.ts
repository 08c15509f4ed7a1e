/** The Python modules that close tumbling, sliding and session windows. */
import { JOB_MODULES } from './job-modules.ts';
import { testModules } from './python-modules.ts';

testModules(JOB_MODULES.windows);
