/** pandas stores a `Period` as the number of periods since 1970. It is read as the text that pandas prints. */
import type { Conversion } from './folder-types.ts';
import { appendAscii } from './json-values.ts';

/** pandas' missing period, where a writer has not stored it as null. */
const NOT_A_TIME = -(2n ** 63n);
const DAY_MS = 86_400_000;
/** The first day of 1970 was a Thursday. */
const WEEKDAYS = ['THU', 'FRI', 'SAT', 'SUN', 'MON', 'TUE', 'WED'];
/** The digits that each unit adds to a second, by its present and its earlier name. */
const PLACES: Readonly<Record<string, number | undefined>> = {
  s: 0,
  S: 0,
  ms: 3,
  L: 3,
  us: 6,
  U: 6,
  ns: 9,
  N: 9,
};

type Spell = (ordinal: bigint) => string;

/** @param frequency such as `M`, `Q-DEC` or `15min`; null if pandas has no such frequency */
export function periodConversion(frequency: string): Conversion | null {
  const spell = spellerOf(frequency);
  if (spell === null) return null;
  return {
    type: { kind: 'string' },
    write: (out, ordinal) =>
      appendAscii(out, ordinal === NOT_A_TIME ? 'null' : `"${spell(ordinal as bigint)}"`),
  };
}

function spellerOf(frequency: string): Spell | null {
  // The ordinal counts single units, whatever the multiple is.
  const [unit, anchor = 'SUN'] = frequency.replace(/^\d+/, '').split('-');
  const places = PLACES[unit];
  if (places !== undefined) return (ordinal) => secondOf(ordinal, places);
  const spell = calendarSpeller(unit, anchor);
  return spell && ((ordinal) => spell(Number(ordinal)));
}

function calendarSpeller(unit: string, anchor: string): ((ordinal: number) => string) | null {
  switch (unit) {
    case 'Y':
    case 'A':
      return (years) => String(1970 + years);
    case 'Q':
      return (quarters) => `${1970 + Math.floor(quarters / 4)}Q${(quarters & 3) + 1}`;
    case 'M':
      return (months) => timeOf(Date.UTC(1970, months)).slice(0, -'-01 00:00:00'.length);
    case 'W':
      return (weeks) => weekOf(weeks, anchor);
    case 'B':
      // The first Monday before 1970 was three days earlier.
      return (days) => dayOf(days + 2 * Math.floor((days + 3) / 5));
    case 'D':
      return dayOf;
    case 'h':
    case 'H':
      return (hours) => minuteOf(60 * hours);
    case 'min':
    case 'T':
      return minuteOf;
    default:
      return null;
  }
}

/** Week 1 ends on the first such day from 1970-01-04 on. */
function weekOf(ordinal: number, lastDay: string): string {
  const afterSunday = (WEEKDAYS.indexOf(lastDay) + 4) % 7;
  const last = 7 * ordinal - 4 + afterSunday;
  return `${dayOf(last - 6)}/${dayOf(last)}`;
}

function dayOf(days: number): string {
  return timeOf(days * DAY_MS).slice(0, -' 00:00:00'.length);
}

function minuteOf(minutes: number): string {
  return timeOf(minutes * 60_000).slice(0, -':00'.length);
}

function secondOf(count: bigint, places: number): string {
  const unit = 10n ** BigInt(places);
  const fraction = ((count % unit) + unit) % unit;
  const second = timeOf(1000 * Number((count - fraction) / unit));
  return places === 0 ? second : `${second}.${String(fraction).padStart(places, '0')}`;
}

function timeOf(millis: number): string {
  return new Date(millis).toISOString().slice(0, -'.000Z'.length).replace('T', ' ');
}
