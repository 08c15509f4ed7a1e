/** Jobs that the release fcae8d84 left unfinished take more input, and give their exact results. */
import test, { type ExecutionContext } from 'ava';
import { command } from '../cli/helpers.ts';
import { ORDERS } from '../fixtures/format-2/oracle.ts';
import { asking, newestJob, sorted, untilRecords } from '../fixtures/format-4/checks.ts';
import {
  ARCHIVES,
  EDITED,
  isFollowed,
  JOBS,
  readTable,
  runArguments,
} from '../fixtures/format-4-fcae8d84/contents.ts';
import { LATER, totalsByDigit } from '../fixtures/format-4-fcae8d84/oracle.ts';
import { Place } from './helpers/place.ts';

/** Extracts a job, adds the later orders, and runs its command until it has the expected results. */
async function resume(t: ExecutionContext, name: string) {
  const job = JOBS[name];
  const { dir, id } = await ARCHIVES.local.extractJob(t, name);
  const place = new Place(t, dir);
  if (isFollowed(job)) job.feed(dir, LATER);
  const running = place.start([...runArguments(job), ...(job.resumeFlags ?? [])]);
  t.teardown(async () => {
    running.interrupt();
    await running.ended;
  });
  if (isFollowed(job)) await untilRecords(() => job.read(dir), job.expected, running.ended);
  return { place, id, running, ask: asking(t, (words) => command(dir, words)) };
}

for (const [name, job] of Object.entries(JOBS)) {
  test.serial(`the stored job ${name} continues to its exact result`, async (t) => {
    const { place, id, running, ask } = await resume(t, name);
    if (isFollowed(job)) await ask('stop', 'q');
    const { code, stderr } = await running.ended;
    t.is(code, 0, stderr);
    t.deepEqual(sorted(job.read(place.dir)), sorted(job.expected));
    const newest = await newestJob(ask);
    t.is(newest.id === id, !job.isReplaced, 'whether the stored job was resumed');
    t.deepEqual(newest.unfinished, []);
    t.deepEqual(JSON.parse(await ask('dlq', 'show', 'q', '--json')), []);
  });
}

test.serial('stored jobs that have only a reason get their causes', async (t) => {
  const causes = { narrow: 'task-failed', 'functions-savepoint': 'savepoint' };
  for (const [name, kind] of Object.entries(causes)) {
    const { dir } = await ARCHIVES.local.extractJob(t, name);
    const ask = asking(t, (words) => command(dir, words));
    t.like(JSON.parse(await ask('jobs', '--json')), [{ cause: { kind } }], name);
  }
});

test.serial('a stored job still owns its table, and an edit gives it another key', async (t) => {
  const { place, ask } = await resume(t, 'owned');
  place.write('rival.sql', EDITED);
  const rival = await place.run(['run', 'rival.sql', '--follow']);
  t.is(rival.code, 2, rival.stderr);
  t.deepEqual(sorted(readTable(place.dir)), sorted(JOBS.owned.expected));
  place.write('q.sql', EDITED);
  await ask('update', 'q');
  t.deepEqual(sorted(readTable(place.dir)), sorted(totalsByDigit(ORDERS)));
});
