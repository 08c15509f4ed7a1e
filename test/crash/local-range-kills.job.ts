/** Whole jobs whose query reads ranges of a local file. */
import { statSync, utimesSync } from 'node:fs';
import test from 'ava';
import { Place } from '../e2e/helpers/place.ts';
import {
  BAD_IDS,
  bytesInRanges,
  CSV_HEADER,
  csvLines,
  expectedTotals,
  rangeJob,
} from '../e2e/helpers/range-job.ts';
import { oneLine } from '../helpers/one-line.ts';
import { startRainstorm } from '../helpers/processes.ts';

const TEXT = CSV_HEADER + csvLines().join('');

async function badIds(place: Place): Promise<string[]> {
  return (await place.list<{ id: string }[]>('dlq', 'show', 'totals')).map(({ id }) => id);
}

test.serial('each row counts once, although the engine dies and the file changes', async (t) => {
  const place = new Place(t);
  const path = place.write('in.csv', TEXT);
  const run = rangeJob(place, { file: 'in.csv' });
  for (const point of ['task.logged-not-acked:1', 'task.logged-not-acked:2']) {
    const killed = startRainstorm(t, run, { cwd: place.dir, env: { RAINSTORM_FAILPOINT: point } });
    t.is((await killed.ended).signal, 'SIGKILL', `${point}: ${killed.stderr()}`);
  }
  const { atime, mtime } = statSync(path);
  place.write('in.csv', TEXT.replace('\n249000,s3,0,', '\n249000,s3,9,'));
  t.regex(oneLine((await place.run(run)).stderr), /in\.csv changed while the job was reading it/);
  place.write('in.csv', TEXT);
  utimesSync(path, atime, mtime);
  const { stderr } = await place.run(run);
  t.deepEqual(place.lines('out.jsonl'), expectedTotals(), stderr);
  t.deepEqual(
    await badIds(place),
    BAD_IDS.map((id) => `in.csv:${id}`),
  );
  t.regex((await place.run(['verify', 'totals'])).stdout, /PROVED/);
  t.true(bytesInRanges(place) > 0);
});

test.serial("each row counts once, although the query's process dies", async (t) => {
  const place = new Place(t);
  place.write('in.csv', TEXT);
  const beforeRead =
    "if not os.path.exists(f'{HERE}/killed'): os.mkdir(f'{HERE}/killed'); os.kill(os.getpid(), 9)";
  const { stderr } = await place.run(rangeJob(place, { file: 'in.csv', beforeRead }));
  t.true(place.files().includes('killed'));
  t.deepEqual(place.lines('out.jsonl'), expectedTotals(), stderr);
  t.deepEqual(
    await badIds(place),
    BAD_IDS.map((id) => `in.csv:${id}`),
  );
});
