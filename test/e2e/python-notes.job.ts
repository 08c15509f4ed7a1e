/** The notes of the Python package reach the user, and are not marked as warnings. */
import test from 'ava';
import { Place } from './helpers/place.ts';

test.serial('the notes of a plan and of a running task are printed plainly', async (t) => {
  const place = new Place(t);
  place.write('in.jsonl', '{"tags":[1],"ts":"2026-03-01T00:30:00+01:00"}\n');
  place.write('q.sql', "SELECT /*+ FAST */ tags[0] FROM 'in.jsonl'");
  const query = await place.run(['run', 'q.sql', '--quiet']);
  t.regex(query.stderr, /^warning: the hint FAST has no effect/m);
  t.regex(query.stderr, /^tags\[0\] is always NULL/m);

  const count = "aggregate({'n': rainstorm.agg.count()}, every='1d', time='ts')";
  place.write('days.py', `import rainstorm\nrainstorm.jsonl('in.jsonl').${count}.run()\n`);
  const days = await place.run(['run', 'days.py', '--quiet']);
  t.regex(days.stderr, /^aggregate: the time .* days begin at midnight UTC/m);
});
