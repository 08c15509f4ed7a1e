/** The tables of a mirror in `rainstorm status` and in the progress display. */
import { humanCount, lagText } from '../core/index.ts';
import { tablesByUrgency } from '../health/index.ts';
import {
  describeCopiedRows,
  describeCopy,
  type MirroredTables,
  type TableView,
} from '../leader/index.ts';
import { renderTable, type Terminal, visible } from './format/index.ts';

/** So many tables fit a screen. Those that need attention come first. */
const LISTED_MAX = 20;
const NAMED_MAX = 3;

/** One line for all of them; null if there is nothing to report. */
export function tablesCondition({ tables = [] }: MirroredTables): string | null {
  const paused = tables.filter(({ state }) => state === 'paused').map(({ name }) => name);
  const more = paused.length > NAMED_MAX ? ` and ${paused.length - NAMED_MAX} more` : '';
  const slowest = tablesByUrgency(tables.filter(({ state }) => state === 'following')).at(0);
  const texts = [
    paused.length > 0 && `paused: ${paused.slice(0, NAMED_MAX).join(', ')}${more}`,
    describeCopy({ tables }),
    slowest?.lagMs && `${slowest.name} is ${lagText(slowest.lagMs)} behind`,
  ].filter(Boolean);
  return texts.length === 0 ? null : texts.join('; ');
}

export function renderTables(tables: readonly TableView[], terminal: Terminal): string {
  const all = tablesByUrgency(tables);
  const paused = all.filter(({ state }) => state === 'paused').length;
  const listed = all.slice(0, Math.max(LISTED_MAX, paused));
  const rows = listed.map(({ name, state, lagMs, copy }) => [
    name,
    state,
    lagMs === undefined ? null : lagMs === 0 ? '0 s' : lagText(lagMs),
    copy === undefined ? null : describeCopiedRows(copy),
  ]);
  const columns = [
    { title: 'TABLE' },
    { title: 'STATE' },
    { title: 'LAG', align: 'right' as const },
    { title: 'COPIED' },
  ];
  const rest = all.slice(listed.length);
  const lines = [...(rest.length > 0 ? [restText(rest)] : []), ...reasonsOf(all)];
  return [renderTable(columns, rows, terminal), ...lines.map(visible)].join('\n');
}

function restText(rest: readonly TableView[]): string {
  const counts = Array.from(
    Map.groupBy(rest, ({ state }) => state),
    ([state, tables]) => `${humanCount(tables.length)} ${state}`,
  );
  return `and ${humanCount(rest.length)} more: ${counts.join(', ')}; --json lists all`;
}

/** A reason is too long for a cell, and many tables may share it. */
function reasonsOf(tables: readonly TableView[]): string[] {
  const troubled = tables.filter(({ reason }) => reason !== undefined);
  return Array.from(
    Map.groupBy(troubled, ({ reason = '' }) => reason.split('\n', 1)[0]),
    ([reason, [first, ...others]]) =>
      `${first.name}${others.length > 0 ? ` and ${others.length} more` : ''}: ${reason}`,
  );
}
