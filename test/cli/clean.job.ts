/** What `rainstorm clean` lists and removes, and what ended jobs still answer. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { tmpDir } from '../helpers/tmp-dir.ts';
import { command } from './helpers.ts';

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
  const run = (line: string) => command(cwd, line.split(' '));
  const sizes = async (): Promise<Record<string, number>> => {
    const jobs: Listed[] = JSON.parse((await run('jobs --json')).stdout);
    return Object.fromEntries(jobs.map(({ name, bytes }) => [name, bytes]));
  };
  for (const name of ['kept', 'brief']) t.like(await run(`run --quiet ${name}.yaml`), { code: 0 });
  t.regex((await run('verify brief')).stderr, /the logs of job brief \(.*\) have been removed/);
  const listed = await run('clean --json');
  t.is(listed.code, 0);
  t.regex(listed.stderr, /--yes to remove .* from one job/);
  t.regex((await run('verify kept')).stdout, /PROVED/);
  const before = await sizes();

  const removed = await run('clean kept --yes');
  t.is(removed.code, 0);
  t.regex(removed.stderr, /Removed .* from one job\n.*keeps its output/s);
  const after = await sizes();
  const verified = await run('verify kept');
  t.is(verified.code, 2);
  t.regex(verified.stderr, /the logs of job kept/);
  t.true(before.brief < before.kept / 2, 'the log of the job itself stays');
  t.true(after.kept < before.kept / 2);
  t.is(after.brief, before.brief);
  t.regex(
    (await run('run --quiet kept.yaml')).stderr,
    /the output file .*kept\.txt already exists/,
  );
});
