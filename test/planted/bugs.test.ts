import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { root } from '../../scripts/lib/setup.mjs';
import { BUGS } from './bugs.ts';

test('each planted bug still applies to its file, and names a test file that exists', (t) => {
  for (const { name, file, from, caughtBy } of BUGS) {
    t.is(readFileSync(join(root, file), 'utf8').split(from).length, 2, name);
    t.true(existsSync(join(root, caughtBy[0])), name);
  }
});
