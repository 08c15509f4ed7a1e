/** Whole jobs without `/proc`. `npm run soak -- portable` runs many of the ordinary tests that way too. */
import {
  closeSync,
  existsSync,
  openSync,
  readFileSync,
  utimesSync,
  writeFileSync,
  writeSync,
} from 'node:fs';
import { join } from 'node:path';
import type { ExecutionContext } from 'ava';
import { oneLine } from '../helpers/one-line.ts';
import { until } from '../helpers/poll.ts';
import { identify } from '../helpers/process-tree.ts';
import { rainstormCommand, startProcess } from '../helpers/processes.ts';
import { testUnless } from '../helpers/skip.ts';
import { tmpDir } from '../helpers/tmp-dir.ts';
import { cannotHideProc, LIKE_MACOS, WITHOUT_TOOLS } from './without-proc.ts';

const missing = cannotHideProc();
const FOLLOW = [
  'sql',
  "SELECT n FROM 'in.jsonl'",
  '--follow',
  '--name',
  'rows',
  '--to',
  'out.jsonl',
];

function folder(t: ExecutionContext, system: readonly string[], files: Record<string, string>) {
  const cwd = tmpDir(t);
  for (const [name, text] of Object.entries(files)) {
    writeFileSync(join(cwd, name), text);
    utimesSync(join(cwd, name), 1, 1); // quiet for long enough
  }
  const text = (name: string) =>
    existsSync(join(cwd, name)) ? readFileSync(join(cwd, name), 'utf8') : '';
  return {
    cwd,
    text,
    start: (...args: string[]) =>
      startProcess(t, [...system, ...rainstormCommand(), ...args], { cwd }),
    untilLines: (name: string, count: number) =>
      until(() => text(name).split('\n').length > count, { what: `${count} lines in ${name}` }),
  };
}

testUnless(missing, 'without /proc, a last line counts only once its writer is gone', async (t) => {
  const place = folder(t, LIKE_MACOS, { 'in.jsonl': '{"n":1}\n{"n":2}' });
  const killed = place.start(...FOLLOW);
  await place.untilLines('out.jsonl', 2);
  await killed.kill('SIGKILL');

  const writer = openSync(join(place.cwd, 'in.jsonl'), 'a');
  t.teardown(() => closeSync(writer));
  writeSync(writer, '\n{"n":3}\n{"n":4}');
  const resumed = place.start(...FOLLOW);
  await place.untilLines('out.jsonl', 3);
  await place.start('stop', 'rows').ended;
  const { code, stderr } = await resumed.ended;
  t.is(code, 4);
  t.notRegex(stderr, /Waiting up to/, 'the killed owner is known to be gone');
  t.regex((await place.start('dlq', 'show', 'rows').ended).stdout, /was still incomplete/);
  t.is(place.text('out.jsonl'), '{"n":1}\n{"n":2}\n{"n":3}\n');
});

testUnless(missing, 'without lsof, a last line waits and a lookup file is refused', async (t) => {
  const files = { 'in.jsonl': '{"n":1}\n{"n":2}', 'names.csv': 'n,name\n1,one\n' };
  const place = folder(t, WITHOUT_TOOLS, files);
  const followed = place.start(...FOLLOW);
  await followed.untilStderr(/waits, because lsof could not list/);
  await place.untilLines('out.jsonl', 1);
  await followed.kill('SIGINT');
  t.is(place.text('out.jsonl'), '{"n":1}\n');

  const query = "SELECT name FROM 'in.jsonl' JOIN lookup('names.csv') USING (n)";
  const joined = await place.start('sql', query, '--follow').ended;
  t.regex(oneLine(joined.stderr), /cannot check whether names.csv is still being written/);
  t.not(joined.code, 0);
});

testUnless(missing, 'without memory files, a query reads and writes Parquet', async (t) => {
  const place = folder(t, LIKE_MACOS, { 'in.csv': 'n\n1\n2\n3\n' });
  const written = await place.start('sql', "FROM 'in.csv'", '--to', 'n.parquet').ended;
  t.is(written.code, 0, written.stderr);
  const read = await place.start('sql', "SELECT sum(n) AS total FROM 'n.parquet'").ended;
  t.regex(read.stdout, /\b6\b/, read.stderr);
});

testUnless(
  missing,
  'without setpriv, a busy operator and its child die with the node',
  async (t) => {
    const stage = '{ name: s, type: transform, run: stuck.sh }';
    const place = folder(t, LIKE_MACOS, {
      'in.txt': 'one\n',
      'job.yaml': `sources: [{ file: in.txt }]\nstages: [${stage}]\nsink: { file: out.txt }\n`,
    });
    const script = `#!/bin/sh\nsleep 1000 &\necho $$ $! >${place.cwd}/pids\nwait\n`;
    writeFileSync(join(place.cwd, 'stuck.sh'), script, { mode: 0o755 });
    const running = place.start('run', 'job.yaml');
    await place.untilLines('pids', 1);
    const pids = place.text('pids').split(' ').map(Number);
    t.is(pids.filter(identify).length, 2);
    await running.kill('SIGKILL');
    await until(() => !pids.some(identify), { what: 'the end of both' });
  },
);

testUnless(missing, 'without /proc, outputs that differ only in case are refused', async (t) => {
  const copies = ['out', 'Out'].map((name) => `COPY (FROM 'in.jsonl') TO '${name}.jsonl';\n`);
  const place = folder(t, LIKE_MACOS, { 'in.jsonl': '{"n":1}\n', 'two.sql': copies.join('') });
  const refused = await place.start('run', 'two.sql').ended;
  t.is(refused.code, 2, refused.stderr);
  t.regex(oneLine(refused.stderr), /differ only in case/);
  t.is(place.text('out.jsonl'), '');
});
