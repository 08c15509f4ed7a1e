import test, { type ExecutionContext } from 'ava';
import { type Call, causeOf, type Outline, originOf } from '../../src/cli/crash-test/diagnosis.ts';
import { lineSetOf, surplusLine } from '../../src/cli/crash-test/line-sets.ts';
import { type RunReport, runLine, verdictText } from '../../src/cli/crash-test/report.ts';
import { Place } from '../e2e/helpers/place.ts';
import { oneLine } from '../helpers/one-line.ts';
import { rainstorm } from '../helpers/processes.ts';

const RECORDS = Array.from({ length: 8 }, (_, n) => `{"k": ${n % 3}, "n": ${n}}\n`).join('');

async function crashTest(t: ExecutionContext, script: string, words: readonly string[]) {
  const place = new Place(t);
  place.write('job.py', `import os, rainstorm\n${script}`);
  place.write('in.jsonl', RECORDS);
  const options = { cwd: place.dir, deadlineMs: 240_000 };
  return { place, ...(await rainstorm(t, ['crash-test', 'job.py', ...words], options)) };
}

test('crash-test kills a tiny job in mid-input, passes it, and touches none of its sinks', async (t) => {
  const script = `
records = rainstorm.jsonl('in.jsonl', follow=True)
records.to('postgres://127.0.0.1:1/none?table=t')

@records.aggregate(key='k', emit='each')
def total(record, state=0):
    with open('calls', 'a') as file:
        print(record['n'], os.getpid(), file=file)
    return state + record['n']

records.to('totals.csv')
records.to(lambda batch, number: open('delivered', 'w').close())
rainstorm.run()
open('after', 'w').close()
`;
  const { place, code, stdout, stderr } = await crashTest(t, script, ['--tasks', '1', '--json']);
  t.is(code, 0, stderr);
  const { verdict, runs }: { verdict: string; runs: RunReport[] } = JSON.parse(stdout);
  t.is(verdict, 'passed');
  t.like(runs, [
    { results: 24, kills: [] },
    { results: 24, outcome: 'same' },
  ]);
  t.deepEqual(
    runs[1].kills.map(({ target, input }) => `${target} ${input}`),
    ['operator 3', 'engine 5', 'operator 7'],
  );
  // The job's own log: four processes shared the second run, and the killed ones lost work.
  const calls = place.lines('calls').map((line) => line.split(' '));
  const byProcess = [...Map.groupBy(calls, ([, pid]) => pid).values()];
  t.regex(
    byProcess.map((own) => own.map(([n]) => n).join('')).join(' '),
    /^01234567 012 \d*234 [1-5]\d*6 \d*67$/,
  );
  t.deepEqual(place.files().toSorted(), ['calls', 'in.jsonl', 'job.py']);
});

test('crash-test names the step with undeclared state, not an earlier harmless difference', async (t) => {
  const script = `import time
seen = rainstorm.unwatched(set())
records = rainstorm.jsonl()

@records.transform
def stamp(record):
    return {**record, 'at': time.time()}

@records.transform
def key(record):
    return {'k': record['k']}

@records.filter
def is_new(record):
    return record['k'] not in seen and not seen.add(record['k'])

@records.transform
def text(record):
    return f"key {record['k']}"

records.run()
`;
  const { code, stdout, stderr } = await crashTest(t, script, ['in.jsonl']);
  t.is(code, 1, stderr);
  t.regex(stdout, /^1 task, 3 kills \(1 of the engine\) +DIFFERENT: \d results$/m);
  t.regex(
    stdout,
    /^The first step that differs is is_new \(line 14\)\.\n {2}records +\d instead of 3$/m,
  );
  t.regex(stdout, /^Likely cause: undeclared state\. is_new /m);
});

test('crash-test refuses input that it cannot read several times', async (t) => {
  const script = `events = rainstorm.jsonl('kafka://127.0.0.1:1/events')\nevents.run()\n`;
  const { code, stderr } = await crashTest(t, script, []);
  t.is(code, 2);
  t.regex(oneLine(stderr), /cannot crash-test job\.py: every run needs .* --source events=FILE/);
});

const graph: Outline = {
  sources: [{ name: 'feed', path: 'python://feed' }],
  steps: [
    { name: 'a', inputs: ['feed'] },
    { name: 'b', inputs: ['other'] },
    { name: 'both', inputs: ['a', 'b'] },
  ],
};

test('a difference is followed into the side of a join that differs', (t) => {
  t.is(
    originOf(graph, 2, (step) => step > 0),
    1,
  );
  t.is(
    originOf(graph, 2, (step) => step === 2),
    2,
  );
});

test("the likely cause follows from a step's own calls and from a repeated run", (t) => {
  const cause = (step: number, isRepeatable: boolean, ...kinds: Call['kind'][]): string => {
    const calls = kinds.map((kind) => ({ step: 1, kind, name: 'f', place: 'job.py, line 1' }));
    return causeOf({ graph, step, calls, isRepeatable }).kind;
  };
  t.is(cause(1, false, 'clock'), 'clock');
  t.is(cause(1, true, 'clock'), 'undeclared-state');
  t.is(cause(1, true, 'clock', 'randomness'), 'randomness');
  t.is(cause(2, false, 'clock'), 'external');
  t.is(cause(0, true), 'source');
});

test('results are compared in any order, but with their repeats and exact bytes', async (t) => {
  const place = new Place(t);
  const file = (text: string): string => {
    const name = Buffer.from(text, 'latin1').toString('hex');
    place.write(name, Buffer.from(text, 'latin1'));
    return place.path(name);
  };
  const digest = async (text: string): Promise<bigint> => (await lineSetOf(file(text))).digest;
  t.is(await digest('a\nb\na\n'), await digest('b\na\na\n'));
  t.not(await digest('a\nb\na\n'), await digest('a\nb\nb\n'));
  t.not(await digest('\xfe\n'), await digest('\xff\n'));
  t.is(await surplusLine(file('b\na\na\nc\n'), file('a\nb\n'), 'more-often'), 'a');
  t.is(await surplusLine(file('b\na\na\nc\n'), file('a\nb\n'), 'absent'), 'c');
});

test('a crash test says when a job did not use the requested tasks', (t) => {
  const run = { tasks: 4, tasksUsed: 1, kills: [], results: 1, deadLetters: 0 };
  t.regex(runLine({ ...run, outcome: 'same' }), /^4 tasks \(1 used\), undisturbed +same$/);
  t.regex(verdictText({ verdict: 'failed', error: 'why' }, []), /^Failed.*\nwhy$/);
});
