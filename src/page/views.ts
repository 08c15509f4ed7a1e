/**
 * Builds the cards of the web UI's Views tab, one for each table, view and output of a job's
 * queries.
 *
 * A view is computed by operators, such as a join, which keep their rows in stores. A live card has
 * the approximate row counts that the running tasks report. A measured card has exact sizes and
 * example rows, which are read from the committed state.
 */
import {
  readStoredViews,
  type Service,
  type ViewCost,
  type ViewCosts,
  type ViewOutline,
} from '../api/index.ts';
import { humanBytes, humanCount } from '../core/index.ts';
import type { JobView } from '../leader/index.ts';
import { SMALL_STATE_ROWS } from './small-state.ts';
import type { ViewCard } from './view.ts';

/** How many example rows are shown for each store, and how much of each. */
const STORE_ROWS = 3;
const ROW_CHARS = 500;

export interface ViewsOptions {
  /** When to read the committed state, which costs as much as a recovery. */
  readonly stored: 'always' | 'never' | 'small';
  /** Whether example rows may be shown. They are user data. */
  readonly maySample: boolean;
}

export async function readViews(
  service: Service,
  job: JobView,
  reader: ViewCosts,
  { stored, maySample }: ViewsOptions,
): Promise<ViewCard[]> {
  const costs = await reader.read(service);
  const isLarge = totalRows(costs) > SMALL_STATE_ROWS;
  if (stored === 'never' || (stored === 'small' && isLarge)) return costs.map(liveCard);
  const query = { job: job.job, outline: 'measured', first: maySample ? STORE_ROWS : 0 } as const;
  const measured = await readStoredViews<ViewOutline>(service, query);
  return measured.map((view) => {
    const cost = costs.find(({ step, id }) => step === view.step && id === view.id);
    return measuredCard(view, cost);
  });
}

function totalRows(costs: readonly ViewCost[]): number {
  return costs.reduce((total, { rows }) => total + (rows ?? 0), 0);
}

function liveCard(view: ViewCost): ViewCard {
  const { timeShare, seconds, rows, storeRows } = view;
  const card = cardOf(view, ({ id = '' }) => {
    if (storeRows === null) return '';
    // A task counts each version of a row until it compacts the store.
    return storeRows[id] > 1 ? `up to ${rowsText(storeRows[id])}` : rowsText(storeRows[id]);
  });
  return { ...card, timeShare, seconds, rows };
}

function measuredCard(view: ViewOutline, cost: ViewCost | undefined): ViewCard {
  const { timeShare = null, seconds = null } = cost ?? {};
  const card = cardOf(view, ({ rows, bytes }) => `${rowsText(rows)}, ${humanBytes(bytes)}`);
  const stores = view.operators.flatMap((operator) => operator.stores);
  const rows = stores.reduce((total, store) => total + store.rows, 0);
  return { ...card, timeShare, seconds, rows };
}

type Store = ViewOutline['operators'][number]['stores'][number];

function cardOf(
  { name, kind, step, text, note, operators }: ViewOutline,
  sizeOf: (store: Store) => string,
): Omit<ViewCard, 'timeShare' | 'seconds' | 'rows'> {
  return {
    name,
    kind,
    step,
    text,
    note: note === '' ? '' : `Stores nothing: ${note}.`,
    operators: operators.map(({ name, rule, stores }) => ({
      name,
      rule,
      stores: stores.map((store) => ({
        title: store.title,
        size: sizeOf(store),
        first: store.first.map(shortened),
      })),
    })),
  };
}

function rowsText(rows: number): string {
  return `${humanCount(rows)} ${rows === 1 ? 'row' : 'rows'}`;
}

function shortened(row: string): string {
  return row.length > ROW_CHARS ? `${row.slice(0, ROW_CHARS).toWellFormed()}…` : row;
}
