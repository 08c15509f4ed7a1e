/**
 * Lets a migration drop the publication through which the engine follows views (`views/readers/release-sql.ts`).
 *
 * The changes from then on are lost, so the job offers this only if a rebuild makes up for all of them.
 */
import {
  isPipe,
  isRepeatable,
  type JobPlan,
  namesTable,
  obstacleInLookups,
  ownsRows,
  sinkSpecs,
} from '../../../job/index.ts';
import { markPublication } from '../../../views/index.ts';
import { holds } from '../client/catalog.ts';
import type { Connection } from '../client/connection.ts';
import { needsOnlyCurrentRows } from './need-of-history.ts';
import { needsRebuild } from './queried-columns.ts';
import { ownPublication } from './slot-names.ts';
import type { SourceTable } from './source-table.ts';
import { followedViews } from './view-watch.ts';

export class ReleaseWatch {
  readonly isReleasable: boolean;
  readonly #table: SourceTable;
  /** The URL of a followed view. */
  readonly #url: string;
  #needsMarking: boolean;

  constructor(tables: readonly SourceTable[]) {
    const [table] = tables;
    const view = followedViews(tables).at(0)?.view;
    const hasOwnPublication = table.context.options.publication === undefined;
    this.isReleasable = view !== undefined && hasOwnPublication && losesNothing(table.plan);
    this.#table = table;
    this.#url = view?.path.split('?')[0] ?? table.context.url;
    // The publication may be that of an earlier release, or of the job before an edit.
    this.#needsMarking = hasOwnPublication;
  }

  /** @throws CONNECTOR_FAILED, which asks for a rebuild */
  async check(connection: Connection): Promise<void> {
    const publication = ownPublication(this.#table.context);
    if (this.#needsMarking) await markPublication(connection, publication, this.isReleasable);
    this.#needsMarking = false;
    if (!this.isReleasable) return;
    const exists = 'EXISTS (SELECT FROM pg_publication WHERE pubname = $1)';
    if (await holds(connection, exists, [publication])) return;
    const problem =
      "the job's publication has been dropped, as a migration does to release the view";
    throw needsRebuild({ url: this.#url }, [[publication, 'dropped']], problem);
  }
}

/** Whether a new job can read all of the input again, and replace all of the results. */
function losesNothing(job: Pick<JobPlan, 'id' | 'spec'>): boolean {
  const { spec } = job;
  const readsAgain = spec.sources.every((source, index) => {
    if (source.isRemoved) return true;
    if (!source.follow) return isRepeatable(source) && !isPipe(source.file);
    return source.connector?.kind === 'postgres' && needsOnlyCurrentRows(job, index);
  });
  const replacesResults = sinkSpecs(spec).every((sink) => namesTable(sink.file) && ownsRows(sink));
  return readsAgain && replacesResults && obstacleInLookups(spec) === null;
}
