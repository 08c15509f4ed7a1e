/** A resumed job distinguishes the warnings of its earlier runs from new ones. */
import { appendFileSync } from 'node:fs';
import test from 'ava';
import { oneLine } from '../helpers/one-line.ts';
import { until } from '../helpers/poll.ts';
import { Place } from './helpers/place.ts';

test.serial('a resumed job marks the warnings of an earlier run', async (t) => {
  const place = new Place(t);
  const logs = {
    first: place.write('a.jsonl', '{"id":1}\n'),
    second: place.write('b.jsonl', '{"id":2}\n'),
  };
  place.write('q.sql', "FROM 'a.jsonl' UNION ALL FROM 'b.jsonl'");
  /** Runs until it has warned of a new field, and returns its messages. */
  const runWith = async (field: keyof typeof logs): Promise<string> => {
    const running = place.start(['run', 'q.sql', '--follow', '--to', 'out.txt', '--quiet']);
    t.teardown(() => running.interrupt());
    await place.untilLines(2);
    appendFileSync(logs[field], `{"id":3,"${field}_field":1}\n`);
    await until(() => running.stderr().includes(`${field}_field`), { what: 'the warning' });
    running.interrupt();
    return oneLine((await running.ended).stderr);
  };
  t.notRegex(await runWith('first'), /earlier run/);
  const resumed = await runWith('second');
  t.regex(resumed, /^warning: .*first_field.* \(from an earlier run\)$/m);
  t.notRegex(resumed, /second_field.*earlier run/);
});
