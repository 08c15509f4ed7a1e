/** The documented examples of the releases before SQL. */
import { replayGroup } from './replay-group.ts';

replayGroup('early-manuals');
