/** Gives `largePages` to the operators of jobs that run in the test's process (scripts/lib/source-hooks.mjs). */
import { largePages } from './processes.ts';

Object.assign(process.env, largePages);
