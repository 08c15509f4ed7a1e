/** The Python modules that run many queries to check how input is read. */
import { JOB_MODULES } from './job-modules.ts';
import { testModules } from './python-modules.ts';

testModules(JOB_MODULES.inputs);
