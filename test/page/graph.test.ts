/** How a job that branches and merges is shown. */
import test from 'ava';
import { progressOf } from '../../src/cli/progress.ts';
import { healthOf, NO_LOSSES } from '../../src/health/index.ts';
import { parseJobFile } from '../../src/job/index.ts';
import { describeLimit, type JobView, type StageView } from '../../src/leader/index.ts';
import { jobCard } from '../../src/page/job-card.ts';
import { graphJob } from '../helpers/graph-job.ts';

const spec = parseJobFile(JSON.stringify(graphJob()), 'job.yaml');
const busy = { time: { working: 1, heldBack: 0, waiting: 0, syncing: 0 } };

/** Only `slow` is behind; `count` and `alerts` are busy, but have processed all that they were sent. */
const figures: [name: string, taken: number, out: number, more?: Partial<StageView>][] = [
  ['source', 2000, 2000],
  ['parse', 1000, 1000, { sourceRecords: 1000 }],
  ['errors', 1000, 300],
  ['slow', 500, 100, { from: [1], ...busy }],
  ['count', 400, 400, { from: [2, 3], ...busy }],
  ['alerts', 1000, 50, { from: [0], sourceRecords: 1000, ...busy }],
  ['errors-sink', 300, 300, { from: [2] }],
  ['merged-sink', 150, 150, { from: [3, 5] }],
];
const view: JobView = {
  ...{ job: 'a', name: 'job', state: 'running', reason: null, fingerprint: '', events: [] },
  ...{ submittedAt: 0, startedAt: 0, endedAt: null },
  stages: figures.map(([name, taken, out, more], stage) => {
    const counts = { in: taken, out };
    return { stage, name, kind: 'filter', tasks: 1, done: 0, rate: 0, counts, ...more };
  }),
};

test('the web UI draws each edge once, and each sink', (t) => {
  const { flow, branches = [] } = jobCard(
    { view, spec, tasks: [], health: healthOf(view, NO_LOSSES) },
    0,
  );
  const rows = [flow, ...branches].map((row) =>
    row.map((part) => {
      if (part.kind === 'pipe') return '>';
      return part.kind === 'link' ? `(${part.name})` : part.name;
    }),
  );
  t.deepEqual(
    rows.map((row) => row.join(' ')),
    [
      'web.txt and 1 more',
      '(web.txt) > parse > errors > count > counts.txt',
      '(errors) > errors-sink > errors.txt',
      '(parse) > slow > (count)',
      '(slow) > merged-sink > merged.txt',
      '(app.txt) > alerts > (merged-sink)',
    ],
  );
});

test('lag, progress and the bottleneck follow the edges', (t) => {
  const { stages, source } = progressOf(view, { total: 1 }, 0);
  t.deepEqual(
    stages.map(({ lag }) => lag),
    [0, 0, 500, 0, 0, 0, 0],
  );
  t.is(source.tuples, 1000);
  t.is(describeLimit(view.stages), 'slow is the bottleneck');
});
