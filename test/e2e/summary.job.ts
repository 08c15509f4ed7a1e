import test, { type ExecutionContext } from 'ava';
import type { JobView } from '../../src/leader/index.ts';
import { rainstorm } from '../helpers/processes.ts';
import { holdSources } from './helpers/held-sources.ts';
import { operator, Place, range } from './helpers/place.ts';

const LINES = 4000;
const DEAD = 3;
const text = range(0, LINES)
  .map((i) => (i % 1500 === 700 ? 'poison\n' : `line ${i}\n`))
  .join('');

function job(place: Place, more: Readonly<Record<string, unknown>> = {}): string[] {
  place.write('in.txt', text);
  return place.job({
    name: 'sums',
    sources: ['in.txt'],
    stages: [
      { name: 'pick', type: 'filter', run: 'filter', args: ['--regex', 'poison|[0-7]$'], tasks: 2 },
      {
        name: 'fragile',
        type: 'transform',
        run: operator('dies_of.py'),
        args: ['poison'],
        tasks: 2,
      },
      { name: 'pick-2', type: 'filter', run: 'filter', args: ['--regex', '[0-5]$'] },
    ],
    ...more,
  });
}

/** The number behind `label` in a summary. */
function fact(said: string, label: string): number {
  const found = new RegExp(`^ {2}${label} +([\\d,]+)$`, 'm').exec(said);
  return Number((found?.[1] ?? '0').replaceAll(',', '')); // none is not mentioned
}

function addsUp(t: ExecutionContext, { stages }: JobView): void {
  let arriving = LINES;
  for (const { name, counts } of stages) {
    const { in: taken = 0, out = 0, filtered = 0, dead = 0 } = counts;
    t.is(taken, arriving, `${name} took what was sent to it`);
    t.is(taken, filtered + out + dead, `${name} accounts for what it took`);
    arriving = out;
  }
}

for (const exactlyOnce of [true, false]) {
  const mode = exactlyOnce ? 'exactly once' : 'at least once';
  test.serial(`the numbers of stages and summary add up (${mode})`, async (t) => {
    const place = new Place(t);
    const said = await place.doneWithLetters(t, job(place, { exactlyOnce }));
    const [view] = await place.list<JobView[]>('jobs');
    addsUp(t, view);
    t.is(fact(said, 'records in'), LINES);
    t.is(fact(said, 'dead letters'), DEAD);
    t.is(fact(said, 'records out'), place.lines().length);
    t.is(fact(said, 'duplicates dropped'), 0);
    t.is(fact(said, 'filtered out') + fact(said, 'records out') + DEAD, LINES);
    const [first] = place.lines();
    t.true(said.includes(`first lines of output\n    ${first}\n`), said);
    t.regex(said, /^ {2}output +out\.txt$/m);
    t.regex(said, /^sums finished; 3 records failed and are in the dead-letter queue$/m);
  });
}

test.serial('counts go on over Ctrl-C and the same command', async (t) => {
  const place = new Place(t);
  const words = job(place, { rate: 400 });
  const release = holdSources(t, 400);
  const running = place.start(words);
  await place.untilLines(100);
  running.interrupt();
  const first = await running.ended;
  release();
  t.is(first.code, 130, first.stderr);
  t.regex(
    first.stderr,
    /^sums is suspended(; [123] records? failed and (is|are) in the dead-letter queue)?$/m,
  );
  const before = fact(first.stderr, 'records out');
  t.is(before, place.lines().length);
  t.true(before >= 100 && before < LINES);
  const { code, stderr: said } = await place.soon(place.start(words));
  t.is(code, 4, said);
  t.is(fact(said, 'records in'), LINES);
  t.is(fact(said, 'records out'), place.lines().length);
  t.is(fact(said, 'filtered out') + fact(said, 'records out') + DEAD, LINES);
  const [view] = await place.list<JobView[]>('jobs');
  addsUp(t, view);
});

test.serial('off a terminal progress is a line at a time, and --quiet leaves it out', async (t) => {
  const place = new Place(t);
  const words = job(place);
  const loud = await rainstorm(t, words, { cwd: place.dir });
  t.is(loud.code, 4, loud.stderr);
  t.regex(
    loud.stderr,
    /^sums: \w+, \d+%, [\d,]+ records?.* \| pick [\d,]+ in, [\d,]+ out.* \| fragile .* elapsed.*$/m,
  );
  for (const control of ['\u001b', '\r']) t.false(loud.stderr.includes(control));
  t.is(loud.stdout, '');
  const quiet = await place.doneWithLetters(t, [...words, '--overwrite', '--quiet']);
  t.notRegex(quiet, /^sums: /m);
  t.regex(quiet, /^job sums \(\w{8}\) starts\nsums finished; .*\n {2}records in /);
});

test.serial('a generator has a count of filtered records unless it yields several', async (t) => {
  const place = new Place(t);
  const script = (ending: string, copies: number): string => `import rainstorm
lines = rainstorm.lines()
@lines.transform
def repeat(line):
    if line.endswith('${ending}'):
        yield from [line] * ${copies}
lines.run()
`;
  place.write('in.txt', `${range(0, 1000).join('\n')}\n`);
  place.write('once.py', script('0', 1));
  place.write('twice.py', script('00', 2));
  const stages = ['once', 'twice'].map((name) => ({ name, type: 'transform', run: `${name}.py` }));
  const said = await place.done(t, place.job({ name: 'copies', sources: ['in.txt'], stages }));
  const [view] = await place.list<JobView[]>('jobs');
  t.like(view.stages[1], { counts: { filtered: 900 }, isFilteredUnknown: undefined });
  t.like(view.stages[2], { counts: { out: 18 }, isFilteredUnknown: true });
  t.true(view.stages[2].counts.filtered >= 100 - 18);
  t.is(fact(said, 'filtered out'), 900);
});
