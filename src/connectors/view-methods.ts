/** What a connector finds out about a followed view, from which the job manager chooses its method. */
import type { StoredView } from '../job/index.ts';

/** A view and its base tables. Their URLs have no options, because they take those of the view. */
export type FoundView = Omit<StoredView, 'path' | 'tables'> & {
  readonly tables: readonly {
    readonly name: string;
    readonly table: string;
    readonly url: string;
  }[];
};

/** Whom a URL connects to, and as whom. */
export interface Login {
  /** Equal for all addresses of a database. */
  readonly database: string;
  readonly role: string;
  /** For a sink: its table exists, and no job has created it. */
  readonly isUsersTable?: boolean;
}

/** The two ways to keep a view current. */
export interface ViewMethods<View = FoundView> {
  /** `problem` is a whole message, and `reason` its cause on one line. The server can wait for a `missing` view. */
  readonly engine:
    | { readonly kind: 'found'; readonly view: View }
    | { readonly kind: 'refused' | 'missing'; readonly problem: string; readonly reason: string };
  /** Why the server would do better, although the engine can compute the view. */
  readonly drawback?: string | null | undefined;
  /** Stands for the view in a query while the server computes it. */
  readonly placeholder: View;
  readonly login: Login;
}
