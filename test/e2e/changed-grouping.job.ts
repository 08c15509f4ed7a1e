/** A suspended job whose script is edited resumes only if its stored state still fits. */
import { appendFileSync } from 'node:fs';
import test, { type ExecutionContext } from 'ava';
import { oneLine } from '../helpers/one-line.ts';
import { Place } from './helpers/place.ts';

const ORDER = '{"country":"FR","city":"Lyon","at":"2026-03-01T10:00:00Z"}\n';
const WINDOWS = "key='country', time='at', every='1h'";

function script(options: string, name = 'orders'): string {
  const step = `@s.aggregate(${options}, emit='each')\ndef ${name}(order, n=0):\n    return n + 1`;
  return `import rainstorm\ns = rainstorm.jsonl()\n${step}\ns.run()\n`;
}

/** Follows a log until it has `results` results, then suspends the job. */
async function follow(place: Place, results: number): Promise<void> {
  const running = place.start(['run', 'job.yaml', '--quiet']);
  await place.untilLines(results);
  running.interrupt();
  await running.ended;
}

async function suspended(t: ExecutionContext, options: string): Promise<Place> {
  const place = new Place(t);
  place.write('s.py', script(options));
  place.write('in.log', ORDER);
  place.job({
    sources: [{ file: 'in.log', follow: true }],
    stages: [{ name: 's', type: 'aggregate', run: 's.py' }],
    sink: { file: 'out.txt', format: 'value' },
  });
  await follow(place, 1);
  appendFileSync(place.path('in.log'), ORDER);
  return place;
}

test('a changed key or window is refused, and the job resumes once that is undone', async (t) => {
  const place = await suspended(t, WINDOWS);
  for (const [options, now] of [
    [WINDOWS.replace("'country'", "['country', 'city']"), '(country, city) and windows of 3600 s'],
    [WINDOWS.replace('1h', '5min'), '(country) and windows of 300 s'],
  ]) {
    place.write('s.py', script(options));
    const { code, stderr } = await place.run(['run', 'job.yaml', '--quiet']);
    t.is(code, 1);
    t.regex(oneLine(stderr), /cannot restore the state of orders in s\.py.*--restart/);
    const reason = `the key (country) and windows of 3600 s, and now has the key ${now}`;
    t.true(oneLine(stderr).includes(reason), stderr);
    t.is(place.lines().length, 1);
  }

  place.write('s.py', script(`${WINDOWS}, was='orders'`, 'renamed'));
  await follow(place, 2);
  t.like(JSON.parse(place.lines()[1]), { country: 'FR', renamed: 2 });
});
