import { spawnSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import test from 'ava';
import { filesToCheck, pythonChecks } from '../../scripts/lib/python-checks.mjs';
import { tmpDir } from '../helpers/tmp-dir.ts';

function project(top: string, files: Record<string, string>): string {
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(top, path)), { recursive: true });
    writeFileSync(join(top, path), text);
  }
  return top;
}

test('new Python files are checked by default, and tests only by Ruff', (t) => {
  const top = project(tmpDir(t), {
    'operators/rainstorm/_steps.py': '',
    'operators/rainstorm/_added.py': '',
    'test/sdk/test_added.py': '',
    'node_modules/a/b.py': '',
  });
  t.deepEqual(filesToCheck(top), {
    ruff: ['operators/rainstorm/_added.py', 'test/sdk/test_added.py'],
    mypy: ['operators/rainstorm/_added.py'],
  });
});

test('Ruff rejects an unused import and mypy rejects a missing annotation', (t) => {
  const cwd = project(tmpDir(t), { 'planted.py': 'import os\n\n\ndef f(x):\n    return x\n' });
  const [ruff, mypy] = pythonChecks(filesToCheck(cwd)).map(({ command, args, env }) =>
    spawnSync(command, args, { cwd, env: { ...process.env, ...env }, encoding: 'utf8' }),
  );
  t.regex(ruff.stdout, /F401/);
  t.regex(mypy.stdout, /planted\.py:4: .*\[no-untyped-def\]/);
  t.deepEqual([ruff.status, mypy.status], [1, 1]);
});
