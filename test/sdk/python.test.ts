/** The Python test modules that `job-modules.ts` does not list. */
import { testModules, unitModules } from './python-modules.ts';
import { PythonWorkers } from './python-workers.ts';

testModules(unitModules(), new PythonWorkers(2));
