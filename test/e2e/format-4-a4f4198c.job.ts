/** Jobs that the release a4f4198c left unfinished take more input, and give their exact results. */
import { appendFileSync, rmSync } from 'node:fs';
import test from 'ava';
import { jobFile } from '../fixtures/format-4-a4f4198c/contents.ts';
import { continueJob } from '../fixtures/format-4-a4f4198c/continue-job.ts';
import { LOAD_PRICES, PRICES } from '../fixtures/format-4-a4f4198c/prices.ts';
import { readTable } from '../fixtures/format-4-fcae8d84/contents.ts';
import { until } from '../helpers/poll.ts';
import { Place } from './helpers/place.ts';

test.serial('a stored schema still rejects a value after an update without its file', (t) =>
  continueJob(t, 'schema-file', {
    async act(place, ask) {
      rmSync(place.path('schema.yaml'));
      appendFileSync(place.path('q.sql'), '\n-- edited\n');
      await ask('update', 'q');
      appendFileSync(place.path('in.csv'), '-1,2026-01-01T00:00:00Z,1000,north\n');
    },
    deadLetters: 1,
  }),
);

test.serial('the waiting rows of a stored history count once', (t) => continueJob(t, 'history'));

test.serial('each task of a stored partitioned query continues with its state', (t) =>
  continueJob(t, 'partitioned'),
);

test.serial('the savepoint of a partitioned query is restored with fewer tasks', (t) =>
  continueJob(t, 'partitioned-savepoint', {
    prepare: (place) => place.write('q.json', jobFile('tills', 2)),
  }),
);

test.serial('after a stored edit that added an output, the old query finishes its windows', (t) =>
  continueJob(t, 'from-now'),
);

test.serial('after a stored edit of a partitioned query, each task finishes its old windows', (t) =>
  continueJob(t, 'partitioned-from-now'),
);

test.serial('unconverted text that a table would misread is a dead letter', async (t) => {
  const place = new Place(t, (await PRICES.extractJob(t, 'prices')).dir);
  appendFileSync(place.path('in.csv'), '3;1.200\n4;5\n');
  const running = place.start(LOAD_PRICES);
  t.teardown(() => running.interrupt());
  const rows = () => readTable(place.dir, 'shop.db', 'prices');
  await until(() => rows().length > 1, { what: 'a new price' });
  t.is((await place.run(['stop', 'q'])).code, 4);
  t.is(rows().length, 2);
  t.regex((await place.run(['dlq', 'show', 'q'])).stdout, /take the text 1\.200 for a fraction/);
});
