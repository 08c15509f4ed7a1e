import test from 'ava';
import type { DeadLetterLine } from '../../src/job/index.ts';
import { hadOnlyFailed } from '../../src/leader/index.ts';
import { specOf } from './helpers/specs.ts';
import { Transcript } from './helpers/transcript.ts';

const letter: DeadLetterLine = {
  id: 'in0:0',
  stage: 's1',
  task: 0,
  reason: 'exited with 1',
  key: 'in0:0',
  value: 'one',
  trace:
    'Traceback (most recent call last):\n  File "/jobs/a.py", line 4, in <module>\n    x(valeu)\nNameError: no valeu\n',
};

/** One source and a stage of two tasks, each of which takes ten tuples for each of its attempts. */
function working(exactlyOnce = true): Transcript {
  const t = new Transcript();
  t.connect('a');
  t.submit({ ...specOf(1, [2]), exactlyOnce });
  t.report('a 1/0 running', 'a 1/1 running', 'a 0/0 running', 'a 0/0 finished');
  return t;
}

test('a job has failed when each input of a stage did, in all its tasks together', (t) => {
  const leader = working();
  leader.report('a 1/0 finished 10 dead');
  t.deepEqual(leader.report('a 1/1 finished 10 dead').slice(-1), ['read a letter of s1']);
  t.deepEqual(leader.report('a 1/1 running'), [], 'one question is enough');
  const [failed, ...more] = leader.letter(letter);
  t.deepEqual(more, []);
  t.is(
    failed,
    [
      'propose failed: nothing got through: all 20 inputs of s1 failed (NameError: no valeu)',
      'The first was line 1 of in0: "one"',
      'Traceback (most recent call last):',
      '  File "/jobs/a.py", line 4, in <module>',
      '    x(valeu)',
      'NameError: no valeu',
      'Fix the cause and run the same command again; the job will start over',
    ].join('\n'),
  );
  t.is(leader.state, 'failed');
});

test('the remedy of a sink that rejects every record follows the problem', (t) => {
  const leader = working();
  leader.report('a 1/0 finished 10 rejected', 'a 1/1 finished 10 rejected');
  const reason = "the table has no column 'a; b'; add it";
  const [failed] = leader.letter({ ...letter, stage: 'sink', reason, trace: '' });
  t.regex(failed, /20 in all \(the table has no column 'a; b'\); add it\n/);
});

test('one input that got through is enough for a job to finish', (t) => {
  const leader = working();
  leader.report('a 1/0 finished 10 dead', 'a 1/1 finished 9 dead');
  t.is(leader.state, 'finished');
});

test('rows without text are no inputs that got through', (t) => {
  const leader = working();
  leader.report('a 1/0 finished 10 dead', 'a 1/1 finished 8 dead 2 marks');
  leader.letter(null);
  t.is(leader.state, 'failed');
});

test('a stream with dead letters has failed when the job is done without a result', (t) => {
  const ends = (protocol: 'batch' | 'lines', ...reports: string[]): Transcript => {
    const leader = new Transcript();
    leader.connect('a');
    const spec = specOf(1, [1]);
    leader.submit({ ...spec, stages: spec.stages.map((stage) => ({ ...stage, protocol })) });
    leader.report('a 1/0 running', 'a 0/0 running');
    if (reports[0].includes('quiet')) leader.move('suspending');
    leader.report(...reports);
    leader.letter({ ...letter, id: 'end:1.0-0', value: '{"k": "A"}' });
    return leader;
  };
  const done = (counts: string): string[] => ['a 0/0 finished', `a 1/0 finished ${counts}`];
  const failed = ends('batch', ...done('0 out 2 dead'));
  t.is(failed.state, 'failed');
  t.regex(
    failed.control.jobs.get('j')?.reason ?? '',
    /^nothing got through: the job produced no results, and 2 records failed in s1 \(NameError: no valeu\)\nThe first was a result at the end/,
  );
  t.is(ends('batch', ...done('0 out 0 dead')).state, 'finished', 'all was filtered out');
  t.is(ends('batch', ...done('1 out 2 dead')).state, 'finished');
  t.is(ends('batch', ...done('10 out 10 dead')).state, 'finished', 'as many results failed');
  t.is(ends('lines', ...done('0 out 2 dead')).state, 'finished', 'the others were answered');
  const resting = ends('batch', 'a 0/0 quiet', 'a 1/0 quiet 0 out 2 dead');
  t.is(resting.state, 'suspended', 'totals come with the end of the input');
});

test('a job that is drained on request has failed, too, when nothing got through', (t) => {
  const leader = new Transcript();
  leader.connect('a');
  leader.submit(specOf(1, [1]));
  leader.report('a 1/0 running', 'a 0/0 running');
  leader.move('stopping');
  leader.report('a 0/0 finished', 'a 1/0 finished 10 dead');
  leader.letter(null);
  t.is(leader.state, 'failed');
  t.is(leader.control.jobs.get('j')?.reason, 'nothing got through: all 10 inputs of s1 failed');
});

test('counts of a later attempt prove nothing where they begin anew with each', (t) => {
  const ends = [true, false].map((exactlyOnce) => {
    const leader = working(exactlyOnce);
    leader.report('a 1/0 fenced', 'a 1/0 running');
    leader.report('a 1/0 finished 20 dead', 'a 1/1 finished 10 dead');
    leader.letter(null);
    return leader.state;
  });
  t.deepEqual(ends, ['failed', 'finished']);
});

test('a job that is suspended while everything fails has failed, or it would lack those inputs', (t) => {
  const rest = (dead: string): Transcript => {
    const leader = new Transcript();
    leader.connect('a');
    leader.submit(specOf(1, [1]));
    leader.report('a 1/0 running', 'a 0/0 running');
    leader.move('suspending');
    leader.report('a 0/0 quiet', `a 1/0 quiet ${dead} dead`);
    leader.letter(null);
    return leader;
  };
  t.is(rest('10').state, 'failed');
  t.is(rest('9').state, 'suspended');
});

test('a fault that ends a job in which everything had failed leaves nothing to resume', (t) => {
  const reason = (dead: number): string | null | undefined => {
    const leader = new Transcript();
    leader.connect('a');
    leader.submit(specOf(1, [1]));
    leader.report('a 0/0 running', `a 1/0 running ${dead} dead`, 'a 1/0 failed it broke');
    return leader.control.jobs.get('j')?.reason;
  };
  t.is(reason(10), 'nothing got through: signs/s1[0]: it broke');
  t.is(reason(9), 'signs/s1[0]: it broke');
});

test('only a job that failed as a whole is run anew; others are resumed', (t) => {
  const stage = { stage: 0, name: 's', kind: 'source', tasks: 2, counts: {}, rate: 0, done: 1 };
  const failed = {
    state: 'failed',
    reason: 'signs/s1[0]: the disk is full',
    stages: [stage],
  } as const;
  t.false(hadOnlyFailed(failed));
  t.true(hadOnlyFailed({ ...failed, reason: 'nothing got through: the only input of s1 failed' }));
  t.true(hadOnlyFailed({ ...failed, stages: [{ ...stage, done: 2 }] }));
  t.false(hadOnlyFailed({ ...failed, state: 'finished', stages: [{ ...stage, done: 2 }] }));
  t.false(hadOnlyFailed({ ...failed, stages: [] }), 'a description that cannot be read');
});
