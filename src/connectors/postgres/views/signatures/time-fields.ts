/** `extract`, which returns a numeric, and `date_part`, which returns a float. */
import { fixedForm, formOf, numeric } from '../decimals.ts';
import { refuse } from '../refusal.ts';
import { bind, DIGITS_MAX, fill, type Value } from '../values.ts';
import { type Call, constantText, each, type Rules } from './rule.ts';
import { inCommonEra, intervalParts, inZone, localTime, rising } from './times.ts';

const DATE_FIELDS = 'century day decade dow doy isodow isoyear month quarter week year'.split(' ');
const CLOCK_FIELDS = ['hour', 'minute', 'second', 'millisecond', 'microsecond'];
const FIELDS: Readonly<Record<string, readonly string[]>> = {
  date: DATE_FIELDS,
  timestamp: [...DATE_FIELDS, ...CLOCK_FIELDS],
  timestamptz: [...DATE_FIELDS, ...CLOCK_FIELDS],
  time: CLOCK_FIELDS,
  interval: ['year', 'month', 'day', ...CLOCK_FIELDS],
};
/** The decimal places of the fields that count microseconds. */
const PLACES: Readonly<Record<string, number>> = { second: 6, millisecond: 3 };

function decimal(integer: string, places: number): Value {
  const whole = `${integer}::DECIMAL(${DIGITS_MAX},0)`;
  return numeric(
    places === 0 ? whole : `(${whole} * 0.${'1'.padStart(places, '0')})`,
    fixedForm(places),
  );
}

function epoch({ sql, type }: Value): Value {
  if (type.name === 'date')
    return decimal(`((${inCommonEra(sql)} - DATE '1970-01-01') * 86400)`, 0);
  if (type.name === 'time') return decimal(`epoch_us(${sql})`, 6);
  if (type.name !== 'interval')
    return decimal(
      `epoch_us(${inCommonEra(type.name === 'timestamp' ? sql : inZone(sql, 'UTC'))})`,
      6,
    );
  const total = bind([sql], (interval) => {
    const [months, days, micros] = intervalParts(interval);
    // A year has 365.25 days, and any further month 30.
    const seconds = `${months} // 12 * 31557600 + ${months} % 12 * 2592000 + ${days} * 86400`;
    return `((${seconds})::HUGEINT * 1000000 + ${micros})`;
  });
  return decimal(total, 6);
}

function extract({ args: [fieldName, time], translation }: Call): Value {
  const field = constantText(fieldName, 'the field of extract()').toLowerCase().replace(/s$/, '');
  if (time.isClock && field !== 'year')
    refuse(`the ${field} of the current time, which does not only rise`);
  if (field === 'epoch') return epoch(time);
  if (!FIELDS[time.type.name].includes(field))
    refuse(`the field ${field} of the type ${time.type.name}`);
  const local = localTime(time, translation);
  const hasDate = !time.isClock && /^(?:date|timestamp)/.test(time.type.name);
  const part = Object.hasOwn(PLACES, field) ? 'microsecond' : field;
  return decimal(
    `date_part('${part}', ${hasDate ? inCommonEra(local) : local})`,
    PLACES[field] ?? 0,
  );
}

function datePart(call: Call): string {
  const [fieldName, time] = call.args;
  const field = extract(call);
  if (formOf(field).scale === 0) return `${field.sql}::DOUBLE`;
  // PostgreSQL adds the parts as floats, so the last bit depends on their order.
  if (String(fieldName.constant).toLowerCase() !== 'epoch') {
    const unit = 10 ** formOf(field).scale;
    const micros = `(${field.sql} * ${unit})::BIGINT`;
    return fill(`$1 // 1000000 * ${1_000_000 / unit} + ($1 % 1000000)::DOUBLE / ${unit}`, [micros]);
  }
  if (time.type.name !== 'interval') return `((${field.sql} * 1000000)::BIGINT::DOUBLE / 1000000)`;
  return bind([time.sql], (interval) => {
    const [months, days, micros] = intervalParts(interval);
    return `(${micros}::DOUBLE / 1000000 + ${months} // 12 * 31557600 + ${months} % 12 * 2592000 + ${days} * 86400)`;
  });
}

export const TIME_FIELDS: Rules = {
  ...each(
    Object.keys(FIELDS).map((type) => `extract(text,${type})`),
    rising(extract),
  ),
  ...each(
    Object.keys(FIELDS).map((type) => `date_part(text,${type})`),
    rising(datePart),
  ),
};
