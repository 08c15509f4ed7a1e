/** The scripts of the last release that run queries. */
import { replayGroup } from './replay-group.ts';

replayGroup('sql-scripts');
