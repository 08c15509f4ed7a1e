/** The scripts of the last release that run Python files and job files. */
import { replayGroup } from './replay-group.ts';

replayGroup('scripts');
