/** The tables of a mirror. Those that need attention come first. */
import { type ComponentChild, h } from 'preact';
import { useState } from 'preact/hooks';
import type { MirrorRow } from '../view.ts';
import { Table } from './table.ts';

const LISTED_MAX = 8;
const COLUMNS = [
  { title: 'Table' },
  { title: 'State' },
  { title: 'Lag', isNumber: true },
  { title: 'Copied' },
  { title: 'Reason' },
];

export function Mirrors({ tables }: { readonly tables: readonly MirrorRow[] }): ComponentChild {
  const [showsAll, setShowsAll] = useState(false);
  const listed = showsAll ? tables : tables.slice(0, LISTED_MAX);
  const rows = listed.map(({ name, state, lag, copied, reason }, i) => ({
    key: `${i}`,
    isBad: state === 'paused',
    cells: [name, state, lag, copied, h('div', { class: 'remarks' }, reason)],
  }));
  const label = showsAll ? 'Show fewer tables' : `Show all ${tables.length} tables`;
  return h(
    'div',
    {},
    h(Table, { name: 'Mirrored tables', columns: COLUMNS, rows }),
    tables.length > LISTED_MAX &&
      h('button', { class: 'act', onClick: () => setShowsAll(!showsAll) }, label),
  );
}
