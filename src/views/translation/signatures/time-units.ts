/** The units in which PostgreSQL computes with times and intervals. */
export const MICROS_PER_SECOND = 1_000_000;
export const MICROS_PER_MINUTE = 60 * MICROS_PER_SECOND;
export const SECONDS_PER_DAY = 86_400;
export const MICROS_PER_DAY = BigInt(SECONDS_PER_DAY * MICROS_PER_SECOND);

/** In an interval, a year has 365.25 days, and each remaining month 30. */
export const SECONDS_PER_YEAR = 365.25 * SECONDS_PER_DAY;
export const SECONDS_PER_MONTH = 30 * SECONDS_PER_DAY;

/** The decimal places of a second that a time can have. */
export const SECOND_PLACES = 6;

/** The Unix time of 2000-01-01. PostgreSQL counts from there, which affects how it rounds. */
export const YEAR_2000_SECONDS = 946_684_800;
export const YEAR_2000_MICROS = YEAR_2000_SECONDS * MICROS_PER_SECOND;
