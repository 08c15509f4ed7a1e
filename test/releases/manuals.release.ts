/** The examples in the manuals of the releases with SQL. */
import { replayGroup } from './replay-group.ts';

replayGroup('manuals');
