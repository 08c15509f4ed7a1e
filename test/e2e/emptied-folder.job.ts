/** A followed folder whose files are deleted once they have been read. */
import { existsSync, rmSync } from 'node:fs';
import test from 'ava';
import { recordsIn, untilRecords } from '../fixtures/format-4/checks.ts';
import { until } from '../helpers/poll.ts';
import { Place, type Running } from './helpers/place.ts';

const RUN = ['run', 'q.sql', '--follow'];

test('a query resumes, and starts from a savepoint, without the files that it has read', async (t) => {
  const place = new Place(t);
  const results = () =>
    existsSync(place.path('out.jsonl')) ? recordsIn(place.text('out.jsonl')) : [];
  async function suspendAt(total: number, running: Running): Promise<void> {
    await untilRecords(results, [{ total }], running.ended).finally(() => running.interrupt());
    await running.ended;
  }
  place.write('q.sql', "COPY (SELECT sum(n) AS total FROM 'in/') TO 'out.jsonl' (keep 'last')");
  place.write('in/1.csv', 'n\n1\n');
  await suspendAt(1, place.start(RUN));

  rmSync(place.path('in/1.csv'));
  const resumed = place.start(RUN);
  await until(() => /resum|rainstorm:/.test(resumed.stderr()), { what: 'the job to resume' });
  place.write('in/2.csv', 'n\n20\n');
  await suspendAt(21, resumed);

  place.write('in/3.csv', 'n\n300\n');
  rmSync(place.path('in/2.csv'));
  t.is((await place.run(['savepoint', 'q', 'saved', '--stop'])).code, 0);
  await suspendAt(321, place.start([...RUN, '--from', 'saved']));
});
