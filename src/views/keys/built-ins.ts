/** What PostgreSQL's own functions depend on, besides their arguments. */
import type { Routine } from '../definition/definitions.ts';

const CLOCKS = /^(?:now|(?:transaction|statement|clock)_timestamp|timeofday)\(/;
/** A time of day has the offset that its zone has today, and `age` counts from today. */
const USES_TODAY = /^(?:age\(timestamp(?:tz)?|timetz\(time|timezone\((?:text,)?timetz)\)/;

/**
 * The functions that are STABLE only because they depend on settings, such as the time zone, or
 * print values of any type. Any other STABLE function may read catalogs or run queries.
 */
const SETTINGS_ONLY = [
  /^(?:date|time|timetz|timestamp|timestamptz|interval)(?:_(?!in$)\w+)?$/,
  /^(?:extract|timezone|overlaps|in_range|generate_series|make_timestamptz)$/,
  /^to_(?:char|date|number|timestamp|jsonb?|tsvector)$/,
  /^(?:jsonb?_\w+|array_to_json|row_to_json)$/,
  /^(?:concat|concat_ws|format|array_to_string|anytextcat|textanycat|quote_literal|quote_nullable)$/,
  /^(?:convert|convert_from|convert_to|length|money|numeric|xml|xml_is_well_formed)$/,
  /^(?:\w*to_tsquery|ts_headline|ts_match_t[tq]|get_current_ts_config)$/,
  /^(?:current_setting|current_database|current_user|session_user)$/,
  // A change of an enum counts as a migration.
  /^enum_(?:first|last|range)$/,
];

export function readsClock({ signature }: Routine): boolean {
  return CLOCKS.test(signature) || USES_TODAY.test(signature);
}

/** Whether it is compiled code that gives equal results for equal arguments and settings. */
export function isPure(routine: Routine): boolean {
  const { isBuiltIn, language, volatility, name } = routine;
  if (!isBuiltIn) return volatility === 'i' && (language === 'c' || language === 'internal');
  // This one is declared IMMUTABLE, although it reads the catalogs.
  if (name === 'pg_partition_root') return false;
  if (volatility === 'v' || readsClock(routine)) return false;
  return volatility === 'i' || SETTINGS_ONLY.some((pattern) => pattern.test(name));
}
