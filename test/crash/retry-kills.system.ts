/** `dlq retry`, killed at one place after the other: each input counts once all the same. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { command } from '../cli/helpers.ts';
import { startProcess } from '../helpers/processes.ts';
import { tmpDir } from '../helpers/tmp-dir.ts';
import { placesOfRetries } from './failpoint-plan.ts';
import { Workshop } from './program.ts';

const LINES = 2000;
/** One line of so many fails. */
const BAD = 50;
const KEYS = 7;
/** In the order in which one run passes them. */
const places = [
  'retry.entry-written',
  'retry.decided',
  'task.recovering',
  'task.before-checkpoint',
  'task.logged-not-acked',
  'task.end-recorded',
  'export.before-marker',
];

const workshop = new Workshop();
test.after.always(() => workshop.close());

const script = (number: string): string => `import sys
for line in sys.stdin:
    if line.startswith('value: '):
        n = int(${number})
        print(f'forward\\nkey: {n % ${KEYS}}\\nvalue: {n}', flush=True)
`;

test('inputs that are taken in again count once, whatever is killed', async (t) => {
  t.timeout(600_000);
  t.true(placesOfRetries.every((place) => places.includes(place)));
  const cwd = tmpDir(t);
  const numbers = Array.from({ length: LINES }, (_, i) => (i % BAD === 0 ? `bad ${i}` : `${i}`));
  writeFileSync(join(cwd, 'in.txt'), `${numbers.join('\n')}\n`);
  writeFileSync(join(cwd, 'parse.py'), script('line[7:]'));
  const stages = [
    { name: 'parse', type: 'transform', run: 'parse.py', tasks: 2 },
    { name: 'count', type: 'aggregate', run: 'count_by_key', tasks: 2 },
  ];
  const job = { name: 'numbers', sources: [{ file: 'in.txt' }], stages, sink: { file: 'out.txt' } };
  writeFileSync(join(cwd, 'job.yaml'), JSON.stringify(job));
  const program = await workshop.build();
  const run = (words: readonly string[], failpoint = '') => {
    const env = { ...program.env, RAINSTORM_FAILPOINT: failpoint };
    const line = [...program.command, ...words, '--quiet', '--threads', '0'];
    return startProcess(t, line, { cwd, env }).ended;
  };
  const first = await run(['run', 'job.yaml']);
  t.is(first.code, 4, first.stderr);
  const before = readFileSync(join(cwd, 'out.txt'), 'utf8');

  writeFileSync(join(cwd, 'parse.py'), script("line[7:].removeprefix('bad ')"));
  for (const place of places) {
    const killed = await run(['dlq', 'retry', 'numbers'], place);
    t.is(killed.signal, 'SIGKILL', `${place}: ${killed.stderr}`);
  }
  const last = await run(['dlq', 'retry', 'numbers']);
  t.is(last.code, 0, last.stderr);

  const text = readFileSync(join(cwd, 'out.txt'), 'utf8');
  t.true(text.startsWith(before), 'the results follow the others');
  const counts = Array.from(
    { length: LINES },
    (_, i) => `${i % KEYS}: ${Math.floor(i / KEYS) + 1}`,
  );
  t.deepEqual(text.trimEnd().split('\n').sort(), counts.sort());
  const verdict = await command(cwd, ['verify', 'numbers']);
  t.is(verdict.code, 0, verdict.stdout);
  const again = await command(cwd, ['dlq', 'retry', 'numbers']);
  t.regex(again.stderr, /has no dead letters to retry/);
  t.is(readFileSync(join(cwd, 'out.txt'), 'utf8'), text);
});
