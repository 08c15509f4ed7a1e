import type { PointConfig } from '../../control/index.ts';
import type { PrimaryFile } from './primary-file.ts';
import type { ReplicaLink } from './replica-link.ts';

/** What a point needs of the store that it is part of. */
export interface PointHost {
  /** The newest version of a point whose primary this store has promised to accept. */
  promised(point: number): number;
  /** Requests a survey of the link's store; the result goes to `surveyed`. */
  survey(link: ReplicaLink): void;
  /** Records a session number that must not be reused. */
  sessionUsed(session: number): void;
  /** A joining store has caught up. */
  complete(link: ReplicaLink): void;
  /** The stores reported as caught up under this configuration: any may be a replica by now. */
  called(config: PointConfig): Iterable<string>;
  /** The local copy of a file of this point is corrupt. */
  damaged(file: PrimaryFile, error: unknown): void;
}
