/**
 * Data directories that format 1 wrote are opened, continued and verified by this program: each was
 * left by `kill -9` in the middle of its job, and ends with the exact result.
 */
import { appendFileSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { interrupted } from '../fixtures/format-1/contents.ts';
import { asked, continueJob, isExact, RUN, succeeds } from '../fixtures/format-1/continue-job.ts';
import { SMOKE_JOBS } from '../fixtures/smoke-jobs.ts';
import { until } from '../helpers/poll.ts';
import { startRainstorm } from '../helpers/processes.ts';
import { unpack } from '../helpers/stored-data.ts';

for (const name of Object.keys(interrupted)) {
  if (name === 'followed' || SMOKE_JOBS[1].includes(name)) continue;
  test.serial(`the interrupted job ${name} of format 1 continues to its exact result`, (t) =>
    continueJob(t, name),
  );
}

test.serial('a followed source of format 1 is read on where it was left', async (t) => {
  const dir = unpack(t, 'followed');
  appendFileSync(join(dir, 'in.csv'), '1000,k1,keep,\n1001,k2,drop,\n1002,k1,keep,\n');
  const kept = readFileSync(join(dir, 'in.csv'), 'utf8').match(/,keep,/g)?.length;
  const running = startRainstorm(t, RUN, { cwd: dir });
  const written = (): number => readFileSync(join(dir, 'out.txt'), 'utf8').split('\n').length - 1;
  await until(() => written() === kept, { what: 'an output for each line' });
  await asked(t, dir, ['stop', 'count-1']);
  t.is((await running.ended).code, 0, running.stderr());
  await isExact(t, dir, interrupted.followed);
});

test.serial('a finished job and files of format 1 are read, verified and replaced', async (t) => {
  const dir = unpack(t, 'finished');
  await isExact(t, dir, { job: 'count' });
  const jobs: { state: string }[] = JSON.parse(await asked(t, dir, ['jobs', '--json']));
  t.deepEqual(
    jobs.map(({ state }) => state),
    ['finished'],
  );
  const notes = await asked(t, dir, ['fs', 'cat', 'notes/sources.csv']);
  t.is(notes, `${readFileSync(join(dir, 'in.csv'), 'utf8')}the last line\n`);
  const listed = await asked(t, dir, ['fs', 'ls', '--json']);
  t.regex(listed, /"empty"/);
  t.notRegex(listed, /"gone"/);
  await asked(t, dir, ['fs', 'append', 'notes/sources.csv', 'more.txt']);
  await succeeds(t, dir, [...RUN, '--overwrite']);
  await isExact(t, dir, { job: 'count' });
});
