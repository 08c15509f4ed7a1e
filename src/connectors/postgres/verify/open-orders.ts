/** An aggregate without ORDER BY may list its values in any order, so both sides are sorted before they are compared. */
import type { StoredView } from '../../../job/index.ts';
import type { OpenOrders } from '../../pinned-rows.ts';
import { quoteName } from '../../sql/statements.ts';
import { quoteText } from '../client/address.ts';

/** @param from an item of a FROM clause with the view's columns */
export function withSortedItems(from: string, view: StoredView, orders: OpenOrders): string {
  const columns = view.columns.map(({ name, portableType }) => {
    const value = `given.${quoteName(name)}`;
    const order = orders.get(name);
    const sorted = order && sortedItems(`${value}::${portableType}`, portableType, order.separator);
    return `${sorted ?? value} AS ${quoteName(name)}`;
  });
  return `(SELECT ${columns} FROM (SELECT * FROM ${from}) AS given) AS sorted`;
}

function sortedItems(value: string, type: string, separator: string): string {
  const byText = 'ORDER BY item::text COLLATE "C"';
  const over = (items: string, aggregate: string): string =>
    `coalesce((SELECT ${aggregate} FROM ${items} AS items (item)), ${value})`;
  if (type.endsWith('[]')) {
    // Equal numbers may have different digits.
    const order = /^(?:numeric|real|double)/.test(type) ? 'ORDER BY item' : byText;
    return over(`pg_catalog.unnest(${value})`, `array_agg(item ${order})`);
  }
  if (type === 'jsonb') {
    const array = `CASE jsonb_typeof(${value}) WHEN 'array' THEN ${value} END`;
    return over(`jsonb_array_elements(${array})`, `jsonb_agg(item ${byText})`);
  }
  // Without a separator, the items are characters.
  const parts = `unnest(string_to_array(${value} COLLATE "C", nullif(${quoteText(separator)}, '')))`;
  return over(parts, `string_agg(item, ${quoteText(separator)} ${byText})`);
}
