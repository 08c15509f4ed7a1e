/** The charts of the last hour, from made-up history. */
import test from 'ava';
import { chartsOf } from '../../src/page/charts.ts';

const line = (seconds: number, total: number, more = {}) => ({
  ...{ at: seconds * 1000, in: total, out: total / 2, backlog: 0, ...more },
});
const event = (seconds: number, kind: string, task?: string, text = '') => ({
  ...{ at: seconds * 1000, kind, text, task: task && `orders/${task}` },
});

function seriesOf({ charts }: ReturnType<typeof chartsOf>) {
  const all = charts.flatMap(({ title, series }) =>
    series.map(({ label, values }) => [`${title}: ${label}`, values]),
  );
  return Object.fromEntries(all);
}

test('totals become rates, and a job has only the charts that apply to it', (t) => {
  const lines = [line(0, 0), line(10, 1000, { backlog: 7 }), line(20, 3000, { stateKeys: 4 })];
  const charts = chartsOf(lines, [], 5000);
  t.deepEqual(charts.times, [10_000, 20_000]);
  t.deepEqual(seriesOf(charts), {
    'Throughput: in': [100, 200],
    'Throughput: out': [50, 100],
    'Lag: unprocessed': [7, 0],
    'State size: entries': [null, 4],
  });
});

test('a recovery causes no spike, and a suspension is a gap', (t) => {
  const rates = (totals: number[], events = []) => {
    const lines = totals.map((total, i) => line(10 * i, total));
    return seriesOf(chartsOf(lines, events, 0))['Throughput: in'];
  };
  t.deepEqual(rates([9000, 10_000, 0, 11_000]), [null, 100, 0, 100], 'a new leader has no counts');
  t.deepEqual(rates([0, 0, 9e9, 9e9 + 1000], [event(15, 'task-restarted')]), [null, 0, null, 100]);
  const paused = chartsOf([line(0, 0), line(10, 100), line(600, 200), line(610, 300)], [], 0);
  t.deepEqual(seriesOf(paused)['Throughput: in'], [null, 10, null, null, 10]);
  t.deepEqual(seriesOf(paused)['Lag: unprocessed'], [0, 0, null, 0, 0]);
});

test('restarts, rescales and updates are marked once each, and nothing else is', (t) => {
  const events = [
    event(-5, 'task-restarted', 'old[0]'),
    event(1, 'task-started', 'count[0]'),
    ...['source[0]', 'count[0]'].map((task) => event(100, 'task-restarted', task)),
    event(200, 'stage-scaled', undefined, 'count should have 3 tasks: it is busy'),
    event(300, 'stage-scaled', undefined, 'count is scaling from 1 to 2 tasks'),
    event(301, 'stage-scaled', undefined, 'count now has 2 tasks; repartitioning took 1.0 s'),
    event(400, 'job-updated', undefined, 'job orders (a1) is updated to revision 2'),
    ...['source[0]', 'count[0]'].map((task) => event(401, 'task-restarted', task)),
    event(405, 'task-restarted', 'count[0]'),
    event(500, 'operator-restarted', 'count[1]'),
  ];
  t.deepEqual(
    chartsOf([], events, 0).marks.map(({ at, kind, text }) => `${at / 1000} ${kind}: ${text}`),
    [
      '100 restart: source[0], count[0]',
      '300 rescale: count is scaling from 1 to 2 tasks',
      '400 update: orders is updated to revision 2',
      '405 restart: count[0]',
      '500 restart: the operator process of count[1]',
    ],
  );
});

test('a restart names the node that was lost, and a move is no restart', (t) => {
  const move = { to: 'a:1', why: 'to even out the load' };
  const events = [
    { ...event(100, 'task-lost', 'count[0]'), vm: 'a:1' },
    event(101, 'task-restarted', 'count[0]'),
    { ...event(200, 'task-moved', 'count[0]'), move },
    event(201, 'task-restarted', 'count[0]'),
  ];
  t.deepEqual(
    chartsOf([], events, 0).marks.map(({ kind, text }) => `${kind}: ${text}`),
    ['restart: count[0], lost on a:1', 'move: count[0] to a:1 to even out the load'],
  );
});
