/** Looks at the materialized views of a database for `rainstorm views`. It changes nothing. */

import { isFault } from '../../../core/index.ts';
import type { ExplainedView } from '../../../job/index.ts';
import {
  type DatabaseCode,
  findDefinition,
  listMaterializedViews,
  liveTableOf,
  type MaterializedView,
  type RelationName,
  readCode,
  readSwitchFacts,
  type SwitchFacts,
  ViewProblem,
} from '../../../views/index.ts';
import { Connection, serverError } from '../client/connection.ts';
import { baseTable } from '../source/followed-view.ts';
import type { SourceContext } from '../source/source-options.ts';
import { autoMethod } from './auto-method.ts';

/** A view that neither method can compute for this user. */
interface RefusedView {
  readonly name: string;
  readonly method: null;
  readonly reason: string;
}

export type SurveyedView = (ExplainedView | RefusedView) & {
  /** Its URL and that of its table, without options. */
  readonly url: string;
  readonly table: string;
  readonly isSwitched: boolean;
};

export class ViewSurvey {
  readonly views: readonly MaterializedView[];
  readonly #context: SourceContext;
  readonly #connection: Connection;

  /** @param context of any table name in the database. Its signal closes the survey. */
  static async open(context: SourceContext): Promise<ViewSurvey> {
    const connection = await Connection.open(context);
    return new ViewSurvey(context, connection, await listMaterializedViews(connection));
  }

  private constructor(
    context: SourceContext,
    connection: Connection,
    views: readonly MaterializedView[],
  ) {
    this.views = views;
    this.#context = context;
    this.#connection = connection;
  }

  /** What a job with `--refresh auto` would do with the view. */
  async describe(view: MaterializedView): Promise<SurveyedView> {
    return {
      ...(await this.#methodOf(view)),
      url: this.#urlOf(view),
      table: this.#urlOf(liveTableOf(view)),
      isSwitched: view.reader !== null,
    };
  }

  /** Null unless a view of either kind has this name. An empty schema means the search path. */
  findView(name: RelationName): Promise<RelationName | null> {
    return findDefinition(this.#connection, name);
  }

  code(): Promise<DatabaseCode> {
    return readCode(this.#connection);
  }

  switchFacts(view: MaterializedView): Promise<SwitchFacts> {
    return readSwitchFacts(this.#connection, view);
  }

  async #methodOf(view: MaterializedView): Promise<ExplainedView | RefusedView> {
    const refused = { name: `${view.schema}.${view.table}`, method: null };
    try {
      const explained = await autoMethod({ ...this.#context, url: this.#urlOf(view) });
      return explained ?? { ...refused, reason: 'it or one of its inputs has been dropped' };
    } catch (error) {
      const cause = isFault(error) ? error.cause : error;
      if (cause instanceof ViewProblem) return { ...refused, reason: cause.message };
      const refusal = serverError(error);
      if (refusal === null) throw error;
      return { ...refused, reason: refusal.message };
    }
  }

  #urlOf(name: RelationName): string {
    return baseTable(this.#context, name).url;
  }
}
