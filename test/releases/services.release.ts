/** The programs of the last release that need PostgreSQL, S3 or Python libraries. */
import { replayGroup } from './replay-group.ts';

replayGroup('services');
