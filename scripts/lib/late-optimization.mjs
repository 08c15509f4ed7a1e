/**
 * Imported last by each test file (source-hooks.mjs). Once a flag has changed, V8 refuses the
 * compiled code of the modules that are loaded afterwards, including those of Node.js.
 */
import { setFlagsFromString } from 'node:v8';
import { LATE_OPTIMIZATION } from './node-flags.mjs';

for (const flag of LATE_OPTIMIZATION) setFlagsFromString(flag);
