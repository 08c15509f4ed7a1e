/** Chooses the form of a view's key filter by the planner's estimates, and caches the choice. */
import type { Catalog } from '../session.ts';
import type { FilterForm, KeyFilter } from './key-filter.ts';
import { estimateCost } from './prepared-view.ts';

/** Tables grow, so the planner is asked again after this many refreshes. */
const USES_MAX = 30;

export class FilterForms {
  /** By the binary logarithm of the number of keys. */
  readonly #forms = new Map<number, FilterForm>();
  #uses = 0;

  async choose(catalog: Catalog, filter: KeyFilter, keyCount: number): Promise<FilterForm> {
    if (keyCount === 1) return 'each';
    this.#uses += 1;
    if (this.#uses % USES_MAX === 0) this.#forms.clear();
    const magnitude = Math.floor(Math.log2(keyCount));
    const form = this.#forms.get(magnitude) ?? (await cheaperForm(catalog, filter));
    this.#forms.set(magnitude, form);
    return form;
  }
}

async function cheaperForm(catalog: Catalog, filter: KeyFilter): Promise<FilterForm> {
  const costOf = (form: FilterForm): Promise<number> =>
    estimateCost(catalog, { sql: filter.ofView(form), values: filter.values });
  return (await costOf('each')) <= (await costOf('list')) ? 'each' : 'list';
}
