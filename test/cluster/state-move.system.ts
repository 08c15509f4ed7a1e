/** The benchmark of planned moves checks its results, so a small run tests a standby with real processes. */
import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import test from 'ava';
import { rainstormCommand } from '../helpers/processes.ts';

const BENCHMARK = join(import.meta.dirname, '../../bench/state_move.py');
const FIRST_PORT = '29900';

test('a query that is drained and then killed answers each record once', async (t) => {
  t.timeout(600_000);
  const dir = mkdtempSync(join(tmpdir(), 'rainstorm-move-'));
  t.teardown(() => rmSync(dir, { recursive: true }));
  const executable = join(dir, 'rainstorm');
  const words = rainstormCommand().map((word) => `'${word}'`);
  writeFileSync(executable, `#!/bin/sh\nexec ${words.join(' ')} "$@"\n`, { mode: 0o755 });
  const args = ['-B', BENCHMARK, executable, '--small', '--port', FIRST_PORT];
  const { stdout } = await promisify(execFile)('python3', args);
  t.regex(stdout, /clicks have got their profile exactly once/);
  t.regex(stdout, /1 of 1 drains used a standby/);
});
