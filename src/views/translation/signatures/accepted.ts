/**
 * Every operator, function and cast that a view may use, by its signature in `pg_catalog`.
 * `test/connectors/postgres/views/signature-cases.ts` derives its cases from these tables, and so does the reference page.
 */
import { AGGREGATE_RULES, WINDOW_RULES } from './aggregates.ts';
import { ARRAYS, SETS } from './arrays.ts';
import { COMPARISONS } from './comparisons.ts';
import { JSONB, JSONB_SETS } from './jsonb.ts';
import { JSONB_OBJECTS, MEMBER_SETS } from './jsonb-objects.ts';
import { NUMBERS } from './numbers.ts';
import { PATTERNS } from './patterns.ts';
import { PRINTING } from './printing.ts';
import { TEXTS } from './text.ts';
import { TIME_BUILDERS } from './time-builders.ts';
import { TIME_FIELDS } from './time-fields.ts';
import { TIMES } from './times.ts';
import { TO_CHAR } from './to-char.ts';

export const SCALARS_BY_TOPIC = {
  Comparisons: COMPARISONS,
  Numbers: NUMBERS,
  Text: TEXTS,
  Patterns: PATTERNS,
  Formatting: { ...PRINTING, ...TO_CHAR },
  'Dates and times': { ...TIMES, ...TIME_FIELDS, ...TIME_BUILDERS },
  jsonb: { ...JSONB, ...JSONB_OBJECTS },
  Arrays: ARRAYS,
};

export const SCALARS = new Map(
  Object.values(SCALARS_BY_TOPIC).flatMap((rules) => Object.entries(rules)),
);
export const SET_RETURNING = new Map(Object.entries({ ...SETS, ...JSONB_SETS, ...MEMBER_SETS }));
export const AGGREGATES = new Map(Object.entries(AGGREGATE_RULES));
export const WINDOW_FUNCTIONS = new Map(Object.entries(WINDOW_RULES));
