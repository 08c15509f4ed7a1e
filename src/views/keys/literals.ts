/** Writes the constants in key expressions, such as the unit of `date_trunc`, as SQL. */
import { spelled } from '../translation/constants.ts';
import { decodeDatum } from '../translation/datums.ts';
import { Unsupported } from '../translation/refusal.ts';
import type { TypeFacts } from './facts.ts';
import { isOneOf } from './value-types.ts';

/** The types for which PostgreSQL reads the engine's spelling as the very same value. */
const SPELLED_ALIKE =
  'bool int2 int4 int8 float8 numeric text varchar uuid date time timestamp timestamptz'.split(' ');

function textOf(bytes: Buffer, type: TypeFacts): string | null {
  if (isOneOf(type, SPELLED_ALIKE)) return spelled(decodeDatum(bytes, type), type);
  if (isOneOf(type, ['interval'])) {
    // In the standard's IntervalStyle, a leading minus also applies to fields without a sign.
    return spelled(decodeDatum(bytes, type), type).replace(/ (?=\d)/g, ' +');
  }
  if (!isOneOf(type, ['_text'])) return null;
  const items = decodeDatum(bytes, { ...type, element: { name: 'text' } }) as (string | null)[];
  const cells = items.map((item) =>
    item === null ? 'NULL' : `"${item.replace(/["\\]/g, '\\$&')}"`,
  );
  return `{${cells.join(',')}}`;
}

/** Null for a constant that we cannot decode. */
export function literalOf(bytes: Buffer, type: TypeFacts): string | null {
  try {
    const text = textOf(bytes, type);
    if (text === null) return null;
    return `${text.includes('\\') ? 'E' : ''}'${text.replace(/['\\]/g, '$&$&')}'`;
  } catch (error) {
    if (error instanceof Unsupported) return null;
    throw error;
  }
}
