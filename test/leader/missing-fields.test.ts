import test from 'ava';
import { absentCount, type FieldRef } from '../../src/job/index.ts';
import { viewJob } from '../../src/leader/index.ts';
import { specOf } from './helpers/specs.ts';
import { Transcript } from './helpers/transcript.ts';

/** One source of ten lines, `missing` of which lacked the fields, and a stage that groups by them. */
function grouped(keyBy: readonly FieldRef[], missing: readonly number[]): Transcript {
  const leader = new Transcript();
  leader.connect('a');
  const spec = specOf(1, [1]);
  leader.submit({ ...spec, stages: [{ ...spec.stages[0], keyBy }] });
  const counts = missing.map((tuples, i) => `${tuples} missing${i}`).join(' ');
  leader.report('a 1/0 running', 'a 0/0 running', `a 0/0 finished ${counts}`, 'a 1/0 finished');
  return leader;
}

test('a job has failed when no tuple had one of the fields that it groups by', (t) => {
  const leader = grouped(['city', 'contry'], [3, 10]);
  t.is(leader.state, 'finishing', 'an input is read first, to be shown');
  leader.sample('Köln,DE');
  t.is(leader.state, 'failed');
  t.is(
    leader.control.jobs.get('j')?.reason,
    "s1 groups by 'contry', which all 10 of its inputs lack (for example Köln,DE); to refer to the columns of a CSV file by name, set `format: csv` on its source",
  );
});

test('a job has failed when no result has a field that the sink keys results by', (t) => {
  const reported = (missing: number): Transcript => {
    const leader = new Transcript();
    leader.connect('a');
    const spec = specOf(1, [1]);
    leader.submit({ ...spec, sink: { ...spec.sink, keep: 'last', keyBy: ['contry'] } });
    leader.report('a 1/0 running', 'a 0/0 running', 'a 0/0 finished');
    leader.report(`a 1/0 finished ${missing} missing0`);
    return leader;
  };
  const leader = reported(10);
  t.is(leader.state, 'failed');
  t.is(
    leader.control.jobs.get('j')?.reason,
    "the sink keys results by 'contry', which all 10 results lack; correct `keyBy:` in the sink",
  );
  t.is(reported(3).state, 'finished');
});

test('a job has failed when no result has a column that its sink names', (t) => {
  const ended = (sink: object, absent = 10) => {
    const leader = new Transcript();
    leader.connect('a');
    const spec = specOf(1, [1]);
    leader.submit({ ...spec, sink: { ...spec.sink, ...sink } });
    leader.report('a 1/0 running', 'a 0/0 running', 'a 0/0 finished');
    leader.report(`a 1/0 finished ${absent} ${absentCount('note')}`);
    return leader.state;
  };
  const columns = ['id', 'note'];
  const types = { note: 'string' };
  t.is(ended({ format: 'csv', columns }), 'failed');
  t.is(ended({ format: 'csv', columns }, 9), 'finished');
  t.is(ended({ format: 'csv', columns, hasEarlierRows: true }), 'finished');
  t.is(ended({ format: 'parquet', types }), 'failed');
  t.is(ended({ format: 'parquet', columns, types }), 'finished');
});

test('one tuple with the field is enough, and the others are told', (t) => {
  const leader = grouped([4], [9]);
  t.is(leader.state, 'finished');
  t.deepEqual(viewJob(leader.leader, 'j', 0)?.remarks, [
    '9 of 10 inputs of s1 lack column 4 and share the empty key',
  ]);
  t.is(viewJob(grouped([4], [0]).leader, 'j', 0)?.remarks, undefined);
});
