/** The scripts of earlier releases that run queries. */
import { replayGroup } from './replay-group.ts';

replayGroup('sql-scripts');
