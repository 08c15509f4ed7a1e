/** A byte on the disk that is not what was written, in the logs of a job that has ended. */
import { readdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { type FileInfo, placeOf } from '../../src/hydfs/index.ts';
import type { JobView } from '../../src/leader/index.ts';
import { oneLine } from '../helpers/one-line.ts';
import { Place, range, same } from './helpers/place.ts';

test('a damaged log refutes its job, hides no other file, and is gone when the job begins anew', async (t) => {
  const place = new Place(t);
  const lines = range(0, 5000).map((i) => `line ${i}\n`);
  place.write('in.txt', lines.join(''));
  const stages = [same, { ...same, name: 'two' }];
  const words = place.job({ name: 'hurt', sources: ['in.txt'], stages });
  await place.done(t, words);
  const [{ job }] = await place.list<JobView[]>('jobs');
  const wal = `jobs/${job}/wal/1-0`;
  const dir = place.path(join('.rainstorm', 'hydfs', 'files', placeOf(wal).path));
  const [segment] = readdirSync(dir);
  const bytes = readFileSync(join(dir, segment));
  const first = bytes.indexOf('line 0'); // damage at the end of a log is a torn tail, and cut off
  t.true(first > 0);
  bytes[first] ^= 1;
  writeFileSync(join(dir, segment), bytes);

  const verdict = await place.run(['verify', 'hurt']);
  t.is(verdict.code, 1, verdict.stderr);
  t.regex(verdict.stdout, /^intact +refuted /m);
  t.regex(verdict.stdout, /^REFUTED: job hurt .*\/wal\/1-0: .* is damaged at byte \d+/m);
  const files = await place.list<FileInfo[]>('fs', 'ls');
  const damaged = files.filter((file) => file.damaged !== undefined).map(({ name }) => name);
  t.deepEqual(damaged, [wal]);
  t.true(files.length > 3);
  t.regex((await place.run(['fs', 'ls'])).stdout, /\/wal\/1-0 +damaged /);

  await place.done(t, [...words, '--overwrite']);
  t.is(place.lines().length, lines.length);
});

test('a damaged record of jobs is left as it is, and its sentence leads to the files', async (t) => {
  const place = new Place(t);
  place.write('in.txt', 'one\ntwo\n');
  const words = place.job({ name: 'hurt', sources: ['in.txt'], stages: [same] });
  await place.done(t, words);
  const names = (await place.list<FileInfo[]>('fs', 'ls')).map(({ name }) => name);
  const control = place.path(join('.rainstorm', 'control'));
  const [segment] = readdirSync(control);
  const bytes = readFileSync(join(control, segment));
  const at = bytes.indexOf('hurt');
  t.true(at > 0);
  bytes[at] ^= 1;
  writeFileSync(join(control, segment), bytes);

  for (const command of [['jobs'], words, ['fs', 'ls']]) {
    const refused = await place.run(command);
    t.is(refused.code, 1, refused.stderr);
    t.regex(
      refused.stderr,
      /the control log in \S+control, which lists all jobs, is corrupt \(\S+ at byte \d+\)/,
    );
    t.regex(oneLine(refused.stderr), /rename that folder, then recover .* with `rainstorm fs ls`/);
  }
  t.deepEqual(readFileSync(join(control, segment)), bytes);
  renameSync(control, `${control}.damaged`);
  const kept = (await place.list<FileInfo[]>('fs', 'ls')).map(({ name }) => name);
  t.deepEqual(kept, names);
});
