import { existsSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { root } from '../../scripts/lib/setup.mjs';
import { selectTests } from '../../scripts/lib/test-files.mjs';
import { SOAKS } from '../../scripts/soaks/catalog.mjs';

/** Without arguments, these would build earlier releases. */
const ARGUMENTS = { upgrade: ['old'], versions: ['first', 'second'] };

test('every soak names scripts and test files that exist', (t) => {
  for (const [name, { steps }] of Object.entries(SOAKS)) {
    for (const { command } of steps(ARGUMENTS[name] ?? [])) {
      const script = command.find((word) => /\.(mjs|ts|py)$/.test(word));
      t.true(existsSync(join(root, script)), `${name}: ${script}`);
      if (script === 'scripts/test.mjs') t.notThrows(() => selectTests(command.slice(2)), name);
    }
  }
});

test('a soak refuses a number of seeds that would run nothing', (t) => {
  for (const count of ['0', 'many']) {
    t.throws(() => SOAKS.crash.steps([count]), { message: /is not a positive integer/ });
  }
});
