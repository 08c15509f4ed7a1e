/**
 * Translates PostgreSQL's casts to and from text into DuckDB's SQL.
 *
 * Most have no function of their own: PostgreSQL prints the value and parses the text. Their rules
 * have keys such as `int4::text`. In a template, `$1` is the operand.
 */
import { constantOf } from '../constants.ts';
import { formOf, inOneSpelling, numeric, TEXT_FORM } from '../decimals.ts';
import { labelList } from '../ordering.ts';
import { refuse } from '../refusal.ts';
import type { Translation } from '../scope.ts';
import { bind, duckType, failIf, fill, type Value } from '../values.ts';
import { jsonbToText } from './jsonb.ts';
import { type Call, each, INTEGERS, type Rule, type Rules } from './rule.ts';
import { inCommonEra } from './times.ts';

/** The white space that PostgreSQL allows around a value. */
const SPACES = "' ' || chr(9) || chr(10) || chr(11) || chr(12) || chr(13)";

// Regular expressions for the spellings that may be cast from text.
const INTEGER = '[+-]?\\d+';
const DECIMAL = '[+-]?\\d+(?:\\.\\d*)?';
const FLOAT = '[+-]?\\d{1,99}(?:\\.\\d{0,99})?(?:[eE][+-]?\\d\\d?)?';
const BOOLEAN = '(?i:t|true|y|yes|on|1|f|false|n|no|off|0)';
const UUID = '(?i)[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}';
const DATE = '\\d{4}-\\d\\d-\\d\\d';
const CLOCK = '(?:[01]\\d|2[0-3]):[0-5]\\d(?::[0-5]\\d(?:\\.\\d{1,6})?)?';
const TIMESTAMP = `${DATE}(?:[T ]${CLOCK}Z?)?`;
const OFFSET = '(?:Z|[+-](?:0\\d|1[0-5])(?::[0-5]\\d)?)';
const INSTANT = `${DATE}[T ]\\d\\d:[0-5]\\d:[0-5]\\d(?:\\.\\d{1,6})?${OFFSET}`;

/** Restores the padding of a `char(n)`, which is held without it. */
export function padded({ sql, width }: Value): string {
  return width === undefined
    ? refuse('the padding of a char without a length')
    : `rpad(${sql}, ${width}, ' ')`;
}

/** SQL for the text that PostgreSQL prints for the value. */
export function printed(value: Value, translation: Translation): string {
  const { sql, type } = value;
  if (type.labels || ['text', 'varchar', 'unknown'].includes(type.name)) return sql;
  if (type.name === 'bpchar') return padded(value);
  if (type.name === 'bool') return `left(${sql}::VARCHAR, 1)`;
  if (type.name === 'jsonb') return jsonbToText(sql);
  if ([...INTEGERS, 'uuid', 'time'].includes(type.name)) return `${sql}::VARCHAR`;
  if (type.name === 'numeric') {
    const form = formOf(value);
    if (!form.hasFixedScale)
      refuse('the text of a numeric without a fixed scale; round it, or use to_char()');
    return `${sql}::${duckType(type, form)}::VARCHAR`;
  }
  if (type.name !== 'date' && type.name !== 'timestamp')
    refuse(`the text of the type ${type.name}`);
  const { dateStyle } = translation.definitions.settings;
  if (!dateStyle.startsWith('ISO')) refuse(`the text of a date with the DateStyle ${dateStyle}`);
  return fill(`CASE WHEN isinf($1) THEN $1::VARCHAR ELSE ${inCommonEra('$1')}::VARCHAR END`, [sql]);
}

/**
 * A cast that fails unless the text matches `pattern`. DuckDB would accept spellings that
 * PostgreSQL rejects.
 */
function parsed(pattern: string, convert = (call: Call) => `$1::${duckType(call.type)}`) {
  return (call: Call): string => {
    const message = `invalid or unusual input syntax for type ${call.type.name}`;
    const template = failIf(`NOT regexp_full_match($1, '${pattern}')`, message, convert(call));
    return fill(template, [`trim(${call.args[0].sql}, ${SPACES})`]);
  };
}

function textToNumeric(call: Call): Value {
  // `+007` becomes `7`, and `-0.0` becomes `0.0`.
  const trimmed = "regexp_replace($1, '^\\+?(-?)0*(\\d)', '\\1\\2')";
  const normalized = `regexp_replace(${trimmed}, '^-(0[.0]*)$', '\\1')`;
  const cast = parsed(DECIMAL, () => normalized);
  return numeric(inOneSpelling(cast(call)), TEXT_FORM);
}

const print: Rule = ({ args, translation }) => printed(args[0], translation);
const PRINTED = [...INTEGERS, 'anyenum', 'date', 'jsonb', 'numeric', 'time', 'timestamp', 'uuid'];

export const PRINTING: Rules = {
  ...each(
    PRINTED.map((type) => `${type}::text`),
    print,
  ),
  'text(bool)': '$1::VARCHAR',
  'text(bpchar)': ({ args: [{ sql, constant }], type }) =>
    typeof constant === 'string' ? constantOf(constant.replace(/ +$/, ''), type) : sql,
  ...each(
    INTEGERS.map((type) => `text::${type}`),
    parsed(INTEGER),
  ),
  'text::numeric': textToNumeric,
  'text::float8': parsed(FLOAT),
  'text::bool': parsed(BOOLEAN, () => "regexp_full_match($1, '(?i:[ty1].*|on)')"),
  'text::date': parsed(TIMESTAMP, () => inCommonEra('left($1, 10)::DATE')),
  'text::timestamp': parsed(TIMESTAMP, () => inCommonEra("rtrim($1, 'Z')::TIMESTAMP")),
  'text::timestamptz': parsed(INSTANT),
  'text::uuid': failIf(
    `NOT regexp_full_match($1, '${UUID}')`,
    'invalid or unusual input syntax for type uuid',
    '$1::UUID',
  ),
  'text::anyenum': (call) => {
    const { name, labels = new Map() } = call.type;
    const message = `invalid input value for enum ${name}`;
    return bind([call.args[0].sql], (text) =>
      failIf(`NOT list_contains(${labelList(labels)}, ${text})`, message, text),
    );
  },
};
