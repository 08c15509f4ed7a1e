/** `npm run costs`: compares the last `.ci/run` with test/budgets.tsv. test/README.md describes the options. */
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { Complaint, root, withComplaints } from './lib/setup.mjs';
import {
  budgetReport,
  formatSubjects,
  measure,
  parseCosts,
  parseSubjects,
  withBudget,
} from './lib/test-budgets.mjs';
import { allTestFiles } from './lib/test-files.mjs';

const TABLE = join(root, 'test/budgets.tsv');
const OPTIONS = {
  from: { type: 'string', default: join(root, 'dist/ci-costs') },
  write: { type: 'boolean' },
};

await withComplaints(() => {
  const { values } = parseArgs({ options: OPTIONS });
  const costs = readCosts(values.from);
  const measured = measure(parseSubjects(readFileSync(TABLE, 'utf8')), costs);
  const subjects = values.write ? measured.map(withBudget) : measured;
  console.log(budgetReport(subjects));

  const ran = new Set(costs.map(({ file }) => file));
  const missing = allTestFiles().filter((file) => !ran.has(file));
  if (missing.length > 0) {
    const problem = `the run lacks ${missing.length} of the test files, such as ${missing[0]}`;
    if (values.write) throw new Complaint(`${problem}; run all of .ci/run first`);
    console.log(`These times are incomplete: ${problem}.`);
  }
  if (values.write) writeFileSync(TABLE, formatSubjects(subjects));
  return 0;
});

function readCosts(folder) {
  if (!existsSync(folder)) throw new Complaint(`${folder} does not exist; run .ci/run first`);
  const texts = readdirSync(folder).map((name) => readFileSync(join(folder, name), 'utf8'));
  return texts.flatMap(parseCosts);
}
