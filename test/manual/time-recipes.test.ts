/**
 * The cookbook prints the files of operators/examples/time, without their comments.
 * test/connectors/kafka/time-recipes.service.ts runs those files, and compares their results with oracles.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { present } from '../../src/core/index.ts';
import { readPage } from '../../src/manual/index.ts';
import { projectRoot } from '../helpers/processes.ts';
import { stepsOf } from './examples.ts';
import { TIME_RECIPES } from './pages.ts';

const folder = join(projectRoot, 'operators/examples/time');

test("the cookbook's recipes for time in SQL are the files that the soak test runs", (t) => {
  const [section] = present(
    TIME_RECIPES.exec(readPage('cookbook')),
    'the cookbook has the recipes',
  );
  const printed = stepsOf(section).flatMap((step) => (step.kind === 'file' ? [step] : []));
  const names = readdirSync(folder).filter((name) => name.endsWith('.sql'));
  t.deepEqual(printed.map(({ name }) => name).sort(), names.sort());
  for (const { name, text } of printed)
    t.is(text, readFileSync(join(folder, name), 'utf8').replace(/^--.*\n/gm, ''), name);
});
