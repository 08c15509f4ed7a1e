/** A followed file of readings, six a minute, for the tests of `update --from-now`. */
import { appendFileSync, existsSync } from 'node:fs';
import { type Place, range } from './place.ts';

export const READINGS = "CREATE VIEW readings AS FROM timed('readings.jsonl', 'ts');";
export const MINUTES = 'FROM tumble(readings, ts, INTERVAL 1 MINUTE) GROUP BY 1';

/** The readings from number `from` to before `to`. Reading n is taken n * 10 seconds after 10:00. */
export function readings(from: number, to: number, more: object = {}): string {
  const lines = range(from, to).map((id) => {
    const ts = new Date(Date.UTC(2026, 2, 1, 10, 0, 10 * id)).toISOString();
    return `${JSON.stringify({ id, ts, room: id % 2 === 0 ? 'lab' : 'hall', temp: 100 + id, ...more })}\n`;
  });
  return lines.join('');
}

export function addReadings(place: Place, from: number, to: number, more: object = {}): void {
  appendFileSync(place.path('readings.jsonl'), readings(from, to, more));
}

/** The whole lines of a file of JSON Lines, which may not exist yet. */
export function rowsIn(place: Place, file: string): Record<string, unknown>[] {
  const lines = existsSync(place.path(file)) ? place.text(file).split('\n').slice(0, -1) : [];
  return lines.map((line) => JSON.parse(line));
}
