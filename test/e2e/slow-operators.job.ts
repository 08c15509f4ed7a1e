/** Operators that take their time: what they have answered counts, and nobody waits for the rest. */
import { existsSync } from 'node:fs';
import test, { type ExecutionContext } from 'ava';
import { oneLine } from '../helpers/one-line.ts';
import { until } from '../helpers/poll.ts';
import { Place, range } from './helpers/place.ts';

const INPUTS = 3000;

/** Answers at once, but waits at the input that its argument names until there is a file `go`; says so in `waits`. */
const waiting = `import os, sys, time
here = os.path.dirname(os.path.abspath(__file__))
total = 0
for line in sys.stdin:
    value = sys.stdin.readline()[7:-1]
    while value == sys.argv[1] and not os.path.exists(os.path.join(here, 'go')):
        open(os.path.join(here, 'waits'), 'w').close()
        time.sleep(0.05)
    total += int(value)
    if sys.argv[2] == 'total':
        print('filter')
    else:
        print('forward\\n' + line + 'value: ' + value)
if sys.argv[2] == 'total':
    print('emit\\nkey: total\\nvalue: %d' % total)
`;

const inputs = range(0, INPUTS).map(String);
const sorted = (lines: readonly string[]): string[] => [...lines].sort();

function placeOf(t: ExecutionContext): Place {
  const place = new Place(t);
  place.write('in.txt', `${inputs.join('\n')}\n`);
  place.write('waiting.py', waiting);
  return place;
}

function hasLines(place: Place, count: number): Promise<unknown> {
  const isThere = (): boolean => {
    return existsSync(place.path('out.txt')) && place.lines().length === count;
  };
  return until(isThere, { what: `${count} lines of output` });
}

const stage = (name: string, type: string, at: number, what = 'same') => ({
  name,
  type,
  run: 'waiting.py',
  args: [String(at), what],
});

test('what a slow operator has answered takes effect before it answers the rest, once', async (t) => {
  const place = placeOf(t);
  const sink = { file: 'out.txt', format: 'value' };
  const words = place.job({ sources: ['in.txt'], stages: [stage('one', 'transform', 700)], sink });
  const run = place.start(words);
  await hasLines(place, 700);
  run.interrupt();
  t.is((await run.ended).code, 130);
  t.deepEqual(place.lines(), inputs.slice(0, 700));
  place.write('go', '');
  await place.done(t, words);
  t.deepEqual(place.lines(), inputs);
});

test('Ctrl-C does not wait for operators of several stages that hang', async (t) => {
  const place = placeOf(t);
  const sink = { file: 'out.txt', format: 'value' };
  const stages = [
    stage('one', 'transform', 2500),
    stage('two', 'filter', 1200),
    stage('three', 'transform', 10),
  ];
  const words = place.job({ sources: ['in.txt'], stages, sink });
  const run = place.start(words);
  await hasLines(place, 10);
  run.interrupt();
  t.is((await run.ended).code, 130);
  t.is(place.lines().length, 10);
  place.write('go', '');
  await place.done(t, words);
  t.deepEqual(sorted(place.lines()), sorted(inputs));
});

test('an aggregate that was interrupted in the middle gives the right total at its end', async (t) => {
  const place = placeOf(t);
  const stages = [
    stage('one', 'transform', 2500),
    { ...stage('total', 'aggregate', 1800, 'total'), tasks: 1 },
  ];
  const words = place.job({ sources: ['in.txt'], stages, sink: { file: 'out.txt', format: 'kv' } });
  const run = place.start(words);
  await until(() => existsSync(place.path('waits')), { what: 'an operator that waits' });
  run.interrupt();
  t.is((await run.ended).code, 130);
  place.write('go', '');
  await place.done(t, words);
  t.deepEqual(place.lines(), [`total: ${(INPUTS * (INPUTS - 1)) / 2}`]);
});

test('a total that does not stand for all inputs fails the job and names the remedy', async (t) => {
  const place = placeOf(t);
  const stages = [stage('total', 'transform', 700, 'total')];
  const sink = { file: 'out.txt', format: 'kv' };
  const words = place.job({ sources: ['in.txt'], stages, sink });
  const run = place.start(words);
  await until(() => existsSync(place.path('waits')), { what: 'an operator that waits' });
  run.interrupt();
  t.is((await run.ended).code, 130);
  place.write('go', '');
  const { code, stderr } = await place.run(words);
  t.is(code, 1);
  t.regex(oneLine(stderr), /was restarted and lost its state; use `type: aggregate` .* --restart/);
  t.deepEqual(place.lines(), []);
  await place.done(t, [...words, '--restart']);
  t.deepEqual(place.lines(), [`total: ${(INPUTS * (INPUTS - 1)) / 2}`]);
});

test('a script that reads everything and prints its totals works as it is written', async (t) => {
  const place = placeOf(t);
  place.write(
    'mean.py',
    `import sys
values = [int(line[7:]) for line in sys.stdin if line.startswith('value: ')]
print('emit\\nkey: mean\\nvalue:', sum(values) / len(values))
print('emit\\nkey: most\\nvalue:', max(values))
`,
  );
  const job = (type: string): string[] =>
    place.job({
      sources: ['in.txt'],
      stages: [{ name: 'sum', type, run: 'mean.py' }],
      sink: { file: `${type}.txt`, format: 'kv' },
      name: type,
    });
  await place.done(t, job('aggregate'));
  t.deepEqual(place.lines('aggregate.txt'), [`mean: ${(INPUTS - 1) / 2}`, `most: ${INPUTS - 1}`]);
  const { code, stderr } = await place.run(job('transform'));
  t.is(code, 1);
  t.regex(stderr, /use `type: aggregate` for a script that summarizes its whole input/);
});
