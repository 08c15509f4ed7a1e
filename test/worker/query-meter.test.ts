/** The recent time of a task's queries. */
import test from 'ava';
import { QueryMeter } from '../../src/worker/tasks/query-meter.ts';

function report(plan: string, statements: number[]) {
  const total = statements.reduce((sum, time) => sum + time, 0);
  return { sql: { plan, total, tables: [], statements, rows: {} } };
}

test('earlier work fades, and another plan or process starts from zero', (t) => {
  let now = 0;
  const meter = new QueryMeter({ now: () => now });
  const recent = () => meter.figures[0].recent.statements;
  meter.add(report('a', [800, 0]));
  now = 40_000;
  t.deepEqual(recent(), [200, 0]);
  meter.add(report('a', [800, 100]));
  t.deepEqual(recent(), [200, 100]);
  t.deepEqual(meter.figures[0].statements, [800, 100]);
  meter.add(report('a', [3, 4]));
  t.deepEqual(recent(), [3, 4]);
  meter.add(report('b', [5, 6, 7]));
  t.deepEqual(recent(), [5, 6, 7]);
});
