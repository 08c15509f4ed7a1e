/** The scripts of earlier releases that run Python files and job files. */
import { replayGroup } from './replay-group.ts';

replayGroup('scripts');
