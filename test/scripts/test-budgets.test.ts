import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { REFERENCE_SECONDS } from '../../scripts/lib/speed-probe.mjs';
import {
  budgetReport,
  formatSubjects,
  measure,
  parseCosts,
  parseSubjects,
  subjectOf,
  withBudget,
} from '../../scripts/lib/test-budgets.mjs';
import { costLines } from '../../scripts/lib/test-costs.mjs';
import { allTestFiles } from '../../scripts/lib/test-files.mjs';

const SUBJECTS = parseSubjects('header\n0\t20\tjobs\te2e/ cli/\n0\t20\tSQL\te2e/query-\n');

test('every test file has a subject, and rewriting the table keeps it whole', (t) => {
  const text = readFileSync(join(import.meta.dirname, '../budgets.tsv'), 'utf8');
  const subjects = parseSubjects(text);
  const unassigned = allTestFiles().filter((file) => !subjectOf(file, subjects));
  t.deepEqual(unassigned, []);
  t.is(formatSubjects(subjects), text);
});

test('a fast and a slow machine report the same overrun', (t) => {
  const files = { 'e2e/a.job.ts': 8, 'cli/a.job.ts': 7, 'e2e/query-a.job.ts': 23 };
  for (const slowness of [0.5, 2]) {
    const events = Object.entries(files).map(([file, seconds], index) => ({
      testFile: join(import.meta.dirname, '..', file),
      at: 0,
      processorSeconds: seconds * slowness,
      probeSeconds: index === 0 ? 1 : REFERENCE_SECONDS * slowness, // one probe is disturbed
    }));
    const report = budgetReport(measure(SUBJECTS, parseCosts(costLines(events).join('\n'))));
    t.deepEqual(report.split('\n').slice(1), [
      '15\t20\tjobs',
      '23\t20\tSQL: OVER BUDGET by 3 s',
      '38\t40\ttotal',
    ]);
  }
});

test('only a subject without a budget gets one from its measured time', (t) => {
  t.is(withBudget({ seconds: 101, budget: 0 }).budget, 130);
  t.is(withBudget({ seconds: 101, budget: 50 }).budget, 50);
});

test('files that shared a process share its cost', (t) => {
  const costs = parseCosts('header\n9\t6\t9\t0\ttest/e2e/a.test.ts + test/e2e/query-a.test.ts\n');
  t.like(measure(SUBJECTS, costs), [{ seconds: 3 }, { seconds: 3 }]);
});
