/**
 * Lists the views of a query and prints their stored rows, for `rainstorm state`.
 *
 * A view consists of operators, such as joins, and each operator keeps its rows in *stores*. Every task of
 * the query has the same views, but only its share of the rows, so the answers for all tasks are combined
 * here.
 */
import type { StoredView } from '../../api/index.ts';
import { hidePasswords } from '../../job/index.ts';
import type { StateProcess } from './state-process.ts';

/** Loads one task after the other, and yields the process that has it. */
export type LoadedTasks = () => AsyncIterable<StateProcess>;

export interface QueryTasks {
  readonly step: string;
  readonly tasks: LoadedTasks;
}

export interface Listing {
  readonly action: 'views' | 'outline';
  /** How many rows of each store to include. With null, the stores are not measured. */
  readonly first: number | null;
}

/** Lists the views. Each store has its total size over all tasks, and its `first` rows. */
export async function listViews(
  { step, tasks }: QueryTasks,
  listing: Listing,
): Promise<StoredView[]> {
  const { first } = listing;
  let total: StoredView[] | null = null;
  for await (const process of tasks()) {
    const views = await viewsOf(process, step, listing);
    if (first === null) return views; // all tasks have the same plan
    total = total === null ? views : total.map((view, i) => mergeViews(view, views[i], first));
  }
  return total ?? [];
}

/** Adds up the stores that two tasks have for the same view. */
function mergeViews(view: StoredView, other: StoredView, rowsMax: number): StoredView {
  const operators = view.operators.map((operator, i) => {
    const otherStores = other.operators[i].stores;
    const stores = operator.stores.map((store, j) => ({
      ...store,
      rows: store.rows + otherStores[j].rows,
      bytes: store.bytes + otherStores[j].bytes,
      first: [...store.first, ...otherStores[j].first].slice(0, rowsMax),
    }));
    return { ...operator, stores };
  });
  return { ...view, operators };
}

/**
 * JSON lines for the views and outputs called `name`, or for all if that is the query's name. Without a row, a line
 * with a `note` says why. Returns the names that the query has instead, or null if it has this one.
 */
export async function* showRows(
  { step, tasks }: QueryTasks,
  { name, key }: { readonly name: string; readonly key: string | undefined },
): AsyncGenerator<Uint8Array, string[] | null> {
  let views: StoredView[] = [];
  let isEmpty = true;
  for await (const process of tasks()) {
    const all = await viewsOf(process, step, { action: 'views', first: null });
    const named = all.filter((view) => view.name === name);
    if (named.length === 0 && name !== step) return all.map((view) => view.name);
    const view = named.length > 0 ? name : undefined;
    views = named.length > 0 ? named : all;
    for await (const { data } of process.chunks({ action: 'rows', step, view, key })) {
      isEmpty = false;
      yield data;
    }
  }
  if (isEmpty) yield Buffer.from(`${JSON.stringify({ view: name, note: whyEmpty(views, key) })}\n`);
  return null;
}

function whyEmpty(views: readonly StoredView[], key: string | undefined): string {
  if (views.every(({ note }) => note !== '')) return `stores nothing: ${views[0].note}`;
  return key === undefined ? 'has no stored rows at present' : `has no row with the key ${key}`;
}

async function viewsOf(
  process: StateProcess,
  step: string,
  listing: Listing,
): Promise<StoredView[]> {
  const { data } = await process.request({ ...listing, step });
  const views: Omit<StoredView, 'step'>[] = JSON.parse(data.toString());
  // A job refuses a password in a URL that it opens, but not in a comment or an unused view.
  return views.map((view) => ({ ...view, step, text: hidePasswords(view.text) }));
}
