import { LONG_MODULES, testPythonModules } from './python-modules.ts';

testPythonModules(LONG_MODULES);
