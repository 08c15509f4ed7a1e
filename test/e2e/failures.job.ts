import test from 'ava';
import type { JobView } from '../../src/leader/index.ts';
import { oneLine } from '../helpers/one-line.ts';
import { until } from '../helpers/poll.ts';
import { Place } from './helpers/place.ts';

/** An operator that forwards `word` of each value; the first one has misspelt it. */
const script = (word: string): string => `import sys
for key in sys.stdin:
    value = sys.stdin.readline()
    print("forward")
    print(key, end="")
    print(${word}, end="")
`;

function job(place: Place, sink = 'out.txt'): string[] {
  place.write('op.py', script('valeu'));
  place.write('in.txt', 'one\ntwo\nthree\n');
  const stages = [{ name: 'say', type: 'transform', run: 'op.py', tasks: 2 }];
  return place.job({ name: 'slip', sources: ['in.txt'], stages, sink: { file: sink } });
}

for (const sink of ['out.txt', 'hydfs:out']) {
  test.serial(
    `a job with a slip in its script fails and runs anew once mended: ${sink}`,
    async (t) => {
      const place = new Place(t);
      const words = job(place, sink);
      for (let time = 1; time <= 2; time++) {
        const failed = await place.run(words);
        t.is(failed.code, 1);
        t.regex(failed.stderr, /all 3 inputs of say failed \(NameError: name 'valeu'/);
        t.regex(failed.stderr, /^The first was line [123] of in\.txt: "(one|two|three)"$/m);
        t.regex(failed.stderr, /^ {2}File ".*op\.py", line 6, in <module>$/m);
      }
      const [view] = await place.list<JobView[]>('jobs');
      t.is(view.state, 'failed');
      t.regex(view.reason ?? '', /NameError/);
      place.write('op.py', script('value'));
      await place.done(t, words);
      const { stdout } = await place.run(['fs', 'cat', 'out']);
      const result = sink === 'out.txt' ? place.text() : stdout;
      t.deepEqual(result.trim().split('\n').sort(), [
        'in.txt:0: one',
        'in.txt:1: two',
        'in.txt:2: three',
      ]);
    },
  );
}

test.serial('what somebody has put at the destination of a failed job since is kept', async (t) => {
  const place = new Place(t);
  const words = job(place);
  t.is((await place.run(words)).code, 1);
  place.write('out.txt', 'notes of mine\n');
  const refused = await place.run(words);
  t.is(refused.code, 2);
  t.regex(refused.stderr, /already exists/);
  t.is(place.text(), 'notes of mine\n');
});

test.serial(
  'a job that failed before it had any result is run with corrected settings',
  async (t) => {
    const place = new Place(t);
    place.write('in.txt', 'one\ntwo\n');
    const words = (args: readonly string[]): string[] => {
      const stages = [{ name: 'pick', type: 'filter', run: 'filter', args }];
      return place.job({ name: 'slip', sources: ['in.txt'], stages });
    };
    t.is((await place.run(words([]))).code, 1);
    await place.done(t, words(['two']));
    t.deepEqual(place.lines(), ['in.txt:1: two']);
  },
);

test.serial(
  'Ctrl-C during failures alone ends the job, and no input is left out afterwards',
  async (t) => {
    const place = new Place(t);
    const words = job(place);
    const stages = [{ name: 'say', type: 'transform', run: 'op.py' }];
    place.job({ name: 'slip', sources: [{ file: 'in.txt', follow: true }], stages });
    const running = place.start(words);
    await until(
      () => running.stderr().includes('say failed on line 1 of in.txt: "one" (NameError'),
      {
        what: 'the note of the first failure',
      },
    );
    running.interrupt();
    const { code, stderr } = await running.ended;
    t.is(code, 1, stderr);
    t.is(stderr.match(/sent to the dead-letter queue and the job continues/g)?.length, 1);
    place.write('op.py', script('value'));
    const again = place.start(words);
    await place.untilLines(3);
    again.interrupt();
    t.is((await again.ended).code, 0);
    t.deepEqual(place.lines(), ['in.txt:0: one', 'in.txt:1: two', 'in.txt:2: three']);
  },
);

test.serial(
  'a script that fails on all of many lines loses none of them once it is mended',
  async (t) => {
    const place = new Place(t);
    const words = job(place);
    place.write('in.txt', 'one\n'.repeat(300));
    const failed = await place.run(words);
    t.is(failed.code, 1);
    t.regex(oneLine(failed.stderr), /nothing got through: slip\/say\[\d\]: .* in a row/);
    place.write('op.py', script('value'));
    await place.done(t, words);
    t.is(place.lines().length, 300);
  },
);
