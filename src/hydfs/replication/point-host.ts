import type { PointConfig } from '../../control/index.ts';
import type { PrimaryFile } from './primary-file.ts';
import type { ReplicaLink } from './replica-link.ts';

/** What a point needs of the store that it is part of. */
export interface PointHost {
  /** The newest configuration of a point in which this store has promised to hear its primary. */
  promised(point: number): number;
  /** Wants a survey of the link's store; its answer comes to `surveyed`. */
  survey(link: ReplicaLink): void;
  /** A session number that is used up. */
  sessionUsed(session: number): void;
  /** A joining store has everything. */
  complete(link: ReplicaLink): void;
  /** The joining stores of which that was said under this configuration: any may be a replica by now. */
  called(config: PointConfig): Iterable<string>;
  /** A file of this point in this store is damaged. */
  damaged(file: PrimaryFile, error: unknown): void;
}
