/** The table of a job's followed PostgreSQL views. */
import { type ComponentChild, h } from 'preact';
import type { FollowedViewRow } from '../view.ts';
import { Table } from './table.ts';

const COLUMNS = [
  { title: 'View' },
  { title: 'Method' },
  { title: 'Key' },
  { title: 'Last refresh', isNumber: true },
  { title: 'Lag', isNumber: true },
  { title: 'Notes' },
];

export function FollowedViews({
  views,
}: {
  readonly views: readonly FollowedViewRow[];
}): ComponentChild {
  const rows = views.map(({ name, method, key, cost, lag, notes, problem }, i) => {
    const remarks = h(
      'div',
      { class: 'remarks' },
      problem === '' ? null : h('b', { class: 'warn' }, problem),
      notes.map((note) => h('div', { class: 'soft' }, note)),
    );
    return { key: `${i}`, cells: [name, method, key, cost, lag, remarks] };
  });
  return h(Table, { name: 'Followed views', columns: COLUMNS, rows });
}
