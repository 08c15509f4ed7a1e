/** The examples in the manual of the last release. */
import { replayGroup } from './replay-group.ts';

replayGroup('manuals');
