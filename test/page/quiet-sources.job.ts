/** The health of real jobs whose source gives no records. */
import { existsSync, renameSync } from 'node:fs';
import test from 'ava';
import type { JobHealth } from '../../src/health/index.ts';
import type { JobView } from '../../src/leader/index.ts';
import { started } from '../connectors/file-tables/indexed-folder.ts';
import { Place, same } from '../e2e/helpers/place.ts';
import { until } from '../helpers/poll.ts';

type Listed = JobView & { readonly health: JobHealth };

/** The only job, once `keepingUp` has one of these reasons. */
async function listedAs(place: Place, reasons: readonly string[]): Promise<Listed | undefined> {
  let job: Listed | undefined;
  const hasReason = async (): Promise<boolean> => {
    [job] = await place.list<Listed[]>('jobs');
    return reasons.includes(job?.health.keepingUp.reason);
  };
  await until(hasReason, { what: reasons.join(' or ') });
  return job;
}

test('a followed file that is missing is an outage, until it is back', async (t) => {
  const place = new Place(t);
  place.write('in.txt', 'one\n');
  const sources = [{ file: 'in.txt', follow: true }];
  const job = started(t, place, place.job({ name: 'copy', sources, stages: [same] }));
  await until(() => existsSync(place.path('out.txt')) && place.lines().length === 1, {
    what: 'the first result',
  });
  renameSync(place.path('in.txt'), place.path('gone.txt'));
  await until(() => job.stderr().includes('which is missing'), { what: 'the notice' });
  const paused = await listedAs(place, ['outage']);
  t.regex(String(paused?.outages), /^waiting for \S*in\.txt, which is missing/);
  renameSync(place.path('gone.txt'), place.path('in.txt'));
  await listedAs(place, ['caught-up']);
});

test('a source function that has yielded nothing new is not behind', async (t) => {
  const place = new Place(t);
  place.write(
    'quiet.py',
    `import threading, rainstorm

def fetch(position=0):
    yield 'one', 1
    threading.Event().wait()

events = rainstorm.source(fetch)
events.transform(lambda event: event)
events.run()
`,
  );
  const job = started(t, place, ['run', 'quiet.py']);
  await until(() => job.stdout().includes('one'), { what: 'the first result' });
  t.like(await listedAs(place, ['caught-up', 'behind']), { lagMs: 0 });
});
