/** A resumed job distinguishes the warnings of its earlier runs from new ones. */
import { appendFileSync } from 'node:fs';
import test from 'ava';
import { oneLine } from '../helpers/one-line.ts';
import { until } from '../helpers/poll.ts';
import { Place } from './helpers/place.ts';

const SCRIPT = `import rainstorm
rows = rainstorm.jsonl('in.jsonl', follow=True)
tags = []
@rows.transform
def collect(row):
    if 'tag' in row:
        tags.append(row['tag'])
    return row
rows.timed('ts').to('out.jsonl')
rainstorm.run()
`;

test.serial('a resumed job marks the warnings of an earlier run', async (t) => {
  const place = new Place(t);
  place.write('q.py', SCRIPT);
  const log = place.write('in.jsonl', '{"ts":"2020-03-01T10:00:00Z"}\n');
  /** Runs until the record has caused the warning, and returns the messages. */
  const runWith = async (record: object, warning: string): Promise<string> => {
    appendFileSync(log, `${JSON.stringify(record)}\n`);
    const running = place.start(['run', 'q.py', '--quiet']);
    t.teardown(async () => {
      running.interrupt();
      await running.ended;
    });
    await until(() => running.stderr().includes(warning), { what: warning });
    running.interrupt();
    return oneLine((await running.ended).stderr);
  };
  t.notRegex(await runWith({ ts: '2196-03-01T10:00:00Z' }, 'far ahead'), /earlier run/);
  const resumed = await runWith({ ts: '2020-03-01T10:01:00Z', tag: 'a' }, 'a step changes');
  t.regex(resumed, /^warning: .*far ahead.* \(from an earlier run\)$/m);
  t.notRegex(resumed, /a step changes.*earlier run/);
});
