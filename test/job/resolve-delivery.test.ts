import test from 'ava';
import { parseJobFile, resolveDelivery } from '../../src/job/index.ts';

const job = (type: string, exactlyOnce: boolean) =>
  parseJobFile(
    `name: j
sources: [{ file: in.txt }]
stages: [{ name: pick, type: filter, run: identity }, { name: last, type: ${type}, run: identity }]
sink: { file: out.txt }
exactlyOnce: ${exactlyOnce}
`,
    'job.yaml',
    '/',
  );

test('a job with an aggregate is exactly-once, and says so when another thing was asked', (t) => {
  const { exactlyOnce, notes } = resolveDelivery(job('aggregate', false));
  t.true(exactlyOnce);
  t.regex(notes.join(), /the aggregate last needs it to recover its state/);
  t.deepEqual(resolveDelivery(job('aggregate', true)), { exactlyOnce: true, notes: [] });
});

test('a job without state is at-least-once when it is asked to be', (t) => {
  t.deepEqual(resolveDelivery(job('transform', false)), { exactlyOnce: false, notes: [] });
});
