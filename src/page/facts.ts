/** What a view is made of, as the nodes say it. */

import type { ControlRow, MemberRow, PointsRow, ViewCost } from '../api/index.ts';
import type { JobHealth } from '../health/index.ts';
import { type JobSpec, type LateCount, lateCounts } from '../job/index.ts';
import type { JobView, TaskView } from '../leader/index.ts';

/** What the answers at the top of the web UI need of a job. */
export interface JobStatus {
  readonly view: JobView;
  /** Null for one that cannot be read. */
  readonly spec: JobSpec | null;
  readonly health: JobHealth;
}

export interface JobFacts extends JobStatus {
  readonly tasks: readonly TaskView[];
  /** The tables, views and outputs of its queries; absent until they are known. */
  readonly costs?: readonly ViewCost[] | undefined;
}

export interface ClusterFacts {
  readonly members: readonly MemberRow[];
  readonly control: ControlRow;
  readonly points: PointsRow;
  /** When each node that is gone was first seen so, by its id. */
  readonly goneSince: ReadonlyMap<string, number>;
}

export interface JobsFacts {
  /** Those that are shown: first the live ones, as they were submitted, then failed ones and those that ended last. */
  readonly jobs: readonly JobFacts[];
  /** Ended jobs that are not shown. */
  readonly more: number;
  /** Those of them that are the latest of their name, and so count for the answers. */
  readonly unshown: readonly JobStatus[];
}

export interface JobsMissing {
  /** When the leader last listed them; null if it never has. */
  readonly lastAt: number | null;
  /** Empty while an answer may still come. */
  readonly reason: string;
}

export interface Facts extends JobsFacts {
  readonly at: number;
  readonly from: string;
  /** Null while the jobs are known. */
  readonly jobsMissing: JobsMissing | null;
  /** Null without a cluster. */
  readonly cluster: ClusterFacts | null;
  /** Bytes that are free on the disk of the only machine; null where that is not known. */
  readonly diskFree: number | null;
  readonly mayStop: boolean;
  /** See `PageView`. */
  readonly reach: string;
}

/** Whether no later one of `views` has taken the name of `view`. */
export function isCurrent(view: JobView, views: readonly JobView[]): boolean {
  return !views.some(
    (other) => other.name === view.name && other.submittedAt > view.submittedAt && !other.isPending,
  );
}

export function lateOf({ view, spec }: Pick<JobFacts, 'view' | 'spec'>): LateCount[] {
  return view.stages.flatMap(({ stage, counts }) => lateCounts(spec, stage, counts));
}
