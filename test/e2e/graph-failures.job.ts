/** Records that fail, and processes that crash, in a Python graph that runs as several parts. */
import { appendFileSync, rmSync } from 'node:fs';
import test, { type ExecutionContext } from 'ava';
import type { JobView } from '../../src/leader/index.ts';
import { oneLine } from '../helpers/one-line.ts';
import { until } from '../helpers/poll.ts';
import { scaled } from '../helpers/soak.ts';
import { Place, range } from './helpers/place.ts';

const EVENTS = 60;

const event = (i: number): string =>
  `${JSON.stringify({ id: i, at: 1000 + i, user: `u${i % 5}` })}\n`;

/** A keyed step that numbers the events of each user, and runs `fault` on event 20 while the file `broken` exists. */
function withGraph(t: ExecutionContext, fault: string, follow = false): Place {
  const place = new Place(t);
  place.write('broken', '');
  place.write('events.jsonl', range(0, EVENTS).map(event).join(''));
  place.write(
    'job.py',
    `import os, rainstorm
events = rainstorm.jsonl('events.jsonl', follow=${follow ? 'True' : 'False'}).timed('at', late='5s')

@events.process(key='user')
def numbered(event, n=0):
    if event['id'] == 20 and os.path.exists(${JSON.stringify(place.path('broken'))}):
        ${fault}
    yield {'id': event['id']}
    return n + 1

events.to('out.jsonl')
rainstorm.run()
`,
  );
  return place;
}

function idsIn(place: Place): number[] {
  const ids = place.lines('out.jsonl').map((line) => (JSON.parse(line) as { id: number }).id);
  return ids.sort((a, b) => a - b);
}

for (const tasks of ['1', '2']) {
  test.serial(
    `a buffered record that raises is retried in a running job with --tasks ${tasks}`,
    async (t) => {
      const place = withGraph(t, "raise ValueError('bad event')", true);
      const running = place.start(['run', 'job.py', '--tasks', tasks]);
      t.teardown(() => running.interrupt());
      await place.untilLines(EVENTS - 7, 'out.jsonl');
      const letters = (): Promise<Record<string, string>[]> => place.list('dlq', 'show', 'job');
      await until(async () => (await letters()).length > 0, { what: 'the dead letter' });
      const [letter, ...others] = await letters();
      t.deepEqual(others, []);
      t.like(JSON.parse(letter.value), { id: 20 });
      t.false('resend' in letter);
      t.is(tasks === '1' ? letter.id : letter.source, 'events.jsonl:20');
      t.regex(letter.input, /^line 21 of events.jsonl: /);

      rmSync(place.path('broken'));
      await place.done(t, ['dlq', 'retry', 'job']);
      appendFileSync(place.path('events.jsonl'), event(100));
      await place.untilLines(EVENTS, 'out.jsonl');
      await place.done(t, ['stop', 'job']);
      t.like(await running.ended, { code: 0 });
      t.deepEqual(idsIn(place), [...range(0, EVENTS), 100]);
      t.regex((await place.run(['verify', 'job'])).stdout, /PROVED/);
    },
  );
}

for (const tasks of scaled(['2'], ['1', '2'])) {
  test.serial(
    `a buffered record that crashes its process fails the job with --tasks ${tasks}`,
    async (t) => {
      const place = withGraph(t, 'os._exit(3)');
      const words = ['run', 'job.py', '--tasks', tasks];
      const { code, stderr } = await place.run(words);
      t.is(code, 1);
      t.regex(oneLine(stderr), /repeatedly exited with 3 while it handled .* was not skipped/);
      const [{ stages }] = await place.list<JobView[]>('jobs');
      t.true(stages.reduce((sum, { counts }) => sum + (counts.dead ?? 0), 0) <= 2);

      rmSync(place.path('broken'));
      await place.run(words);
      await place.run(['dlq', 'retry', 'job']);
      t.deepEqual(idsIn(place), range(0, EVENTS));
    },
  );
}
