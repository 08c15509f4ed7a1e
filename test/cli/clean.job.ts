/** What `rainstorm clean` lists and removes, and what ended jobs still answer. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { tmpDir } from '../helpers/tmp-dir.ts';
import { shell } from './helpers.ts';

interface Listed {
  readonly name: string;
  readonly bytes: number;
}

test('logs of an ended job go when they are to, and the job still answers', async (t) => {
  const cwd = tmpDir(t);
  writeFileSync(join(cwd, 'in.txt'), 'one\ntwo\n'.repeat(5000));
  for (const name of ['kept', 'brief']) {
    const stage = '{ name: s, type: filter, run: grep, args: [two], protocol: text }';
    const retention = name === 'brief' ? 'retention: 0s\n' : '';
    const job = `sources: [{ file: in.txt }]\nstages: [${stage}]\nsink: { file: ${name}.txt }\n`;
    writeFileSync(join(cwd, `${name}.yaml`), job + retention);
  }
  const run = await shell(
    t,
    cwd,
    `rainstorm run --quiet kept.yaml && rainstorm run --quiet brief.yaml
     rainstorm verify brief; rainstorm clean --json && rainstorm verify kept && rainstorm jobs --json > before`,
  );
  t.regex(run.stderr, /the logs of job brief \(.*\) have been removed/);
  t.regex(run.stderr, /--yes to remove .* from one job/);
  t.regex(run.stdout, /PROVED/);
  const removed = await shell(
    t,
    cwd,
    `rainstorm clean kept --yes && rainstorm jobs --json > after; rainstorm verify kept`,
  );
  t.is(removed.code, 2);
  t.regex(removed.stderr, /Removed .* from one job\n.*keeps its output.*the logs of job kept/s);
  const [before, after] = ['before', 'after'].map((file) => {
    const jobs = JSON.parse(readFileSync(join(cwd, file), 'utf8')) as Listed[];
    return Object.fromEntries(jobs.map(({ name, bytes }) => [name, bytes]));
  });
  t.true(before.brief < before.kept / 2, 'the log of the job itself stays');
  t.true(after.kept < before.kept / 2);
  t.is(after.brief, before.brief);
  const again = await shell(t, cwd, 'rainstorm run --quiet kept.yaml');
  t.regex(again.stderr, /the output file .*kept\.txt already exists/);
});
