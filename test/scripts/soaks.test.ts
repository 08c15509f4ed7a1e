import { existsSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { Complaint, root } from '../../scripts/lib/setup.mjs';
import { selectTests } from '../../scripts/lib/test-files.mjs';
import { SOAKS } from '../../scripts/soaks/catalog.mjs';
import { usesPackagedExecutable } from '../../scripts/soaks/commands.mjs';
import { ARGUMENTS } from './soak-arguments.ts';

test('every soak names scripts and test files that exist', (t) => {
  for (const [name, { steps }] of Object.entries(SOAKS)) {
    for (const { command } of steps(ARGUMENTS[name] ?? [])) {
      const script = command.findLast((word) => /\.(mjs|ts|py|sh)$/.test(word));
      t.true(existsSync(join(root, script)), `${name}: ${script}`);
      const args = command.slice(command.indexOf(script) + 1);
      if (script === 'scripts/test.mjs') t.notThrows(() => selectTests(args), name);
    }
  }
});

test('a soak refuses a size that would run nothing', (t) => {
  for (const [name, { usage, steps }] of Object.entries(SOAKS)) {
    if (!/SEED\]\]|END_SEED|SECONDS/.test(usage) || name === 'views') continue;
    const before = name === 'connectors' ? ['sqlite'] : [];
    for (const args of [['0'], ['many'], ['5:5'], ['1', 'x'], ['--plant']]) {
      t.throws(() => steps([...before, ...args]), { instanceOf: Complaint }, `${name} ${args}`);
    }
  }
  t.notThrows(() => SOAKS.worker.steps(['--parts', '--seed', '0']));
  t.notThrows(() => SOAKS.edits.steps(['2', '--cluster']));
});

test('a soak packages the executable unless it is given another', (t) => {
  t.true(SOAKS.aggregations.steps([]).some(usesPackagedExecutable));
  t.false(SOAKS.aggregations.steps(['old/bin/rainstorm']).some(usesPackagedExecutable));
});
