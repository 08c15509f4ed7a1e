/** Jobs between two pipes, as a shell starts them. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { oneLine } from '../helpers/one-line.ts';
import { type Ended, rainstormCommand, startProcess } from '../helpers/processes.ts';
import { tmpDir } from '../helpers/tmp-dir.ts';
import { range } from './helpers/place.ts';

const LINES = 60_000;
const text = range(0, LINES)
  .map((i) => `line ${i} of a stream\n`)
  .join('');

interface Shell {
  readonly dir: string;
  /** Runs a line in which `$RUN` is the program with its job; `failpoint` kills it. */
  sh(line: string, failpoint?: string): Promise<Ended>;
}

function shell(t: ExecutionContext, sink: string): Shell {
  const dir = tmpDir(t);
  writeFileSync(join(dir, 'in.txt'), text);
  const job = `sources: [{ file: '-' }]
stages: [{ name: same, type: transform, run: identity }]
sink: { file: ${sink}, format: value }
`;
  writeFileSync(join(dir, 'job.yaml'), job);
  const quoted = rainstormCommand().map((word) => `'${word}'`);
  const run = `${quoted.join(' ')} run job.yaml --quiet`;
  const sh = (line: string, failpoint = ''): Promise<Ended> => {
    const env = { RAINSTORM_FAILPOINT: failpoint };
    const script = `run() { ${run} "$@"; }; set -o pipefail; ${line}`;
    return startProcess(t, ['bash', '-c', script], { cwd: dir, env }).ended;
  };
  return { dir, sh };
}

test('a stream goes through a job and out again, and nothing else is on stdout', async (t) => {
  const { sh } = shell(t, "'-'");
  const through = await sh('gzip -c in.txt | gunzip | run');
  t.is(through.code, 0, through.stderr);
  t.true(through.stdout === text);
  t.regex(through.stderr, /job job \(\w{8}\) starts/);
});

test('a reader that leaves ends the job quietly, as it ends any program', async (t) => {
  const { sh } = shell(t, "'-'");
  const left = await sh('run < in.txt | head -n 2');
  t.is(left.code, 141);
  t.is(left.stdout, 'line 0 of a stream\nline 1 of a stream\n');
  t.regex(left.stderr, /^job job \(\w{8}\) starts\n$/);
  const again = await sh('head -n 3 in.txt | run');
  t.is(again.stdout, text.slice(0, text.indexOf('line 3')), 'the next run is another job');
});

test('a stream that comes again is gone on with, over kills, and another one is refused', async (t) => {
  const { dir, sh } = shell(t, 'out.txt');
  for (const failpoint of [
    'source.before-send:2',
    'sink.before-append:3',
    'export.before-write:2',
  ]) {
    const killed = await sh('cat in.txt | run', failpoint);
    t.is(killed.code, 137, killed.stderr);
  }
  const other = await sh('tail -n +2 in.txt | run');
  t.is(other.code, 2);
  // a line in front may say that memory ran out, which is so when another test has had that happen
  t.regex(
    oneLine(other.stderr),
    /^rainstorm: cannot resume the unfinished job: stdin differs at byte 5 .*--restart\n$/m,
  );
  const ended = await sh('cat in.txt | run');
  t.is(ended.code, 0, ended.stderr);
  t.regex(ended.stderr, /\) resumed/);
  t.true(readFileSync(join(dir, 'out.txt'), 'utf8') === text);
});
