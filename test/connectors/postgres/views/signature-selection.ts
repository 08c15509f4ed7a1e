/**
 * Some costly cases form a cross product over one rule. CI compares the values of a selection that has every function,
 * type and constant of such a product, and the soak compares all of it.
 */
import type { Case } from './signature-cases.ts';

/** Each function has an exact type and a float. Both kinds of numeric have a variance and a deviation. */
const SAMPLES_BY_SPREAD: Readonly<Record<string, readonly string[]>> = {
  variance: ['numeric', 'float4'],
  var_samp: ['modest8', 'float8'],
  var_pop: ['int2', 'cents', 'float8'],
  stddev: ['modest4', 'float8'],
  stddev_samp: ['cents', 'float4'],
  stddev_pop: ['numeric', 'float4'],
};

/** Patterns with no, one and two decimal places. */
const ROUNDING_PATTERN = /'(?:FM999|FM990\.0%|999\.99|FM990\.00)'/;
/** The fields that are computed from microseconds, and one whole field of the date and of the clock. */
const TYPICAL_FIELD = /'(?:epoch|\w*seconds?|day|hour)'/;

export function isSelected({ signature, expression, columns }: Case): boolean {
  const [name] = signature.split('(');
  if (Object.hasOwn(SAMPLES_BY_SPREAD, name)) return SAMPLES_BY_SPREAD[name].includes(columns[0]);
  // The operator `%` has the same rule, and every pair of samples.
  if (signature === 'mod(numeric,numeric)') return columns.every((samples) => samples === 'cents');
  // The samples `cents` have every pattern.
  if (name === 'to_char' && ['numeric', 'float8', 'int8'].includes(columns[0]))
    return ROUNDING_PATTERN.test(expression);
  // It converts the result of `extract`, which has every field.
  if (name === 'date_part') return TYPICAL_FIELD.test(expression);
  return true;
}
