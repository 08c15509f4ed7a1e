/** The strings that a column of the user's table would store with another meaning than they have. */
import type { SinkSpec } from '../../../job/index.ts';
import { atOffset, UTC_OFFSET } from '../../../kernels/index.ts';
import { type Row, RowRejected } from '../../types/row.ts';
import type { TableColumn } from '../client/catalog.ts';

/** What follows the time of day, unless that is only AM or PM, or an era. */
const ZONE =
  /\d:\d\d(?:\.\d+)?\s*(?:[ap]m\s*)?(?!(?:[ap]m|ad|bc)\b)([+-]\d[\d:]*|[a-z][\w/+:-]*)(?:\s+\d{4})?\s*$/i;
const UTC = /^(?:z|utc?|gmt|[+-][0:]+)$/i;
const ISO_INSTANT =
  /^\s*(\d{4}-\d\d-\d\d)[T ](\d\d:\d\d)(:\d\d(?:\.\d+)?)?\s*([+-]\d\d):?(\d\d)?(:\d\d)?\s*$/i;
const OBJECT_OR_ARRAY = /^\s*[{[]/;

/**
 * The text for a `timestamp` column. PostgreSQL would ignore a time zone in it, so an instant is converted to UTC.
 * @throws RowRejected if it has a zone, but not in the form of ISO 8601
 */
export function inUtc(text: string, field: string): string {
  const zone = ZONE.exec(text)?.[1];
  if (zone === undefined || UTC.test(zone)) return text;
  const [match, day, time, seconds = ':00', hours, minutes = '00', rest = ''] =
    ISO_INSTANT.exec(text) ?? [];
  const instant = `${day}T${time}${seconds}${hours}:${minutes}${rest}`;
  const converted = match === undefined ? instant : atOffset(instant, UTC_OFFSET);
  if (converted !== instant) return converted;
  throw new RowRejected(
    `the field '${field}' has the time zone ${zone}, which a timestamp column would ignore; convert it to UTC, or change the column to timestamptz`,
  );
}

/**
 * Why a row must not be written; null if it may. A JSON column could take the text of an object or an array either as
 * that value or as a string, unless the sink declares the field a string.
 */
export function unparsedJsonProblem(
  row: Row,
  columns: readonly TableColumn[],
  { types = {} }: SinkSpec,
): string | null {
  for (const { name, typeName } of columns) {
    if (typeName !== 'json' && typeName !== 'jsonb') continue;
    const field = row.get(name);
    if (field?.kind !== 'string' || field.type?.kind === 'json') continue;
    if (types[name] === 'string' || !isNestedJson(field.text)) continue;
    return `the field '${name}' is a string that contains JSON; to store its value, call json.loads in a step or cast it with ::JSON in a query. To store the string, select to_json(${name}), or pass types={'${name}': 'string'} to a to() that is no mirror`;
  }
  return null;
}

function isNestedJson(text: string): boolean {
  if (!OBJECT_OR_ARRAY.test(text)) return false;
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}
