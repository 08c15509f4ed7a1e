/**
 * Writes the frame of a window, which PostgreSQL stores as bit flags and two offsets, as SQL such as
 * `ROWS BETWEEN UNBOUNDED PRECEDING AND CURRENT ROW`.
 */

import type { TreeNode } from '../definition/node-tree.ts';
import type { Datum, Interval } from './datums.ts';
import { expression } from './expressions.ts';
import { refuse } from './refusal.ts';
import type { Scope } from './scope.ts';
import type { Value } from './values.ts';

/** `FRAMEOPTION_*` in `parsenodes.h`. */
const FRAME_NONDEFAULT = 0x1;
const FRAME_UNITS = { RANGE: 0x2, ROWS: 0x4, GROUPS: 0x8 };
const FRAME_STARTS = {
  'UNBOUNDED PRECEDING': 0x20,
  'CURRENT ROW': 0x200,
  PRECEDING: 0x800,
  FOLLOWING: 0x2000,
};
const FRAME_ENDS = {
  'UNBOUNDED FOLLOWING': 0x100,
  'CURRENT ROW': 0x400,
  PRECEDING: 0x1000,
  FOLLOWING: 0x4000,
};
const FRAME_EXCLUSIONS = {
  'EXCLUDE CURRENT ROW': 0x8000,
  'EXCLUDE GROUP': 0x10000,
  'EXCLUDE TIES': 0x20000,
};
/** The types of a sort key that may have any offset in a RANGE frame. */
const RANGE_TYPES = ['int2', 'int4', 'int8', 'date', 'timestamp'];

export function hasRowsFrame(window: TreeNode): boolean {
  return (window.number('frameOptions') & FRAME_UNITS.ROWS) !== 0;
}

function checkRange(type: string, offset: Datum, { translation }: Scope): void {
  if (RANGE_TYPES.includes(type)) return;
  if (type !== 'timestamptz') refuse(`a RANGE frame with an offset over the type ${type}`);
  const { months, days } = offset as Interval;
  // The key is compared in UTC, but a day in another zone may not have 24 hours.
  const hasCalendarUnits = months !== 0 || days !== 0;
  if (hasCalendarUnits && !translation.timeZone().endsWith('UTC'))
    refuse(
      'a RANGE frame of days or months over a timestamptz; write it in hours, or order by a date',
    );
}

/** Empty for the default frame. @param sorted the first key of the window's ORDER BY */
export function frameSql(window: TreeNode, sorted: Value | undefined, scope: Scope): string {
  const options = window.number('frameOptions');
  const chosen = (names: Record<string, number>): string =>
    Object.keys(names).find((name) => options & names[name]) ?? '';
  const unit = chosen(FRAME_UNITS);

  function bound(name: string, field: string): string {
    if (!window.has(field)) return name;
    const { sql, constant } = expression(window.node(field), scope);
    if (constant === undefined || constant === null || sql.includes('-'))
      refuse('a frame whose offset is negative or not a constant');
    if (unit === 'RANGE') checkRange(sorted?.type.name ?? '', constant, scope);
    return `${sql} ${name}`;
  }

  const isDefault = (options & FRAME_NONDEFAULT) === 0;
  if (isDefault) return '';
  const start = bound(chosen(FRAME_STARTS), 'startOffset');
  const end = bound(chosen(FRAME_ENDS), 'endOffset');
  return `${unit} BETWEEN ${start} AND ${end} ${chosen(FRAME_EXCLUSIONS)}`;
}
