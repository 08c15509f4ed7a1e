import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';

const root = join(import.meta.dirname, '../..');

test("the Python package's copy of its warnings is current", (t) => {
  const wanted = execFileSync(process.execPath, [join(root, 'scripts/python-warnings.ts')]);
  const stored = readFileSync(join(root, 'operators/rainstorm/_warning_table.py'), 'utf8');
  t.is(stored, wanted.toString(), 'run `npm run warnings`');
});
