import test from 'ava';
import { rebuildRequest } from '../../../src/connectors/postgres/source/lost-tables.ts';
import { present } from '../../../src/core/index.ts';

const LOSS = {
  table: 'postgres://db/shop/orders',
  problem: 'the slot is gone',
  wall: 0,
  hasStreamed: true,
};
const HOUR_MS = 3_600_000;
const SALES = { path: 'postgres://db/shop/sales', digest: 'a/1' };

test('a lost table is rebuilt, then left to the server, and then ends the job', (t) => {
  const first = present(rebuildRequest(LOSS, [SALES], []), 'a request');
  const second = present(rebuildRequest(LOSS, [SALES], [first]), 'a request');
  t.deepEqual([first.failedViews, second.failedViews], [undefined, { [SALES.path]: 'a/1' }]);
  t.notDeepEqual(second.columns, first.columns);
  t.is(rebuildRequest(LOSS, [SALES], [first, second]), null);
  // A table that is replaced each night gives its views a new digest each time.
  const next = rebuildRequest(LOSS, [{ ...SALES, digest: 'a/2' }], [first, second]);
  t.like(next, { table: LOSS.table, failedViews: undefined });
});

test('losses count only until the job has recovered', (t) => {
  const outcomes = (hours: readonly number[], hasStreamed = true): string[] => {
    const requests: NonNullable<ReturnType<typeof rebuildRequest>>[] = [];
    return hours.map((hour) => {
      const request = rebuildRequest(
        { ...LOSS, wall: hour * HOUR_MS, hasStreamed },
        [SALES],
        requests,
      );
      if (request === null) return 'end';
      t.notDeepEqual(request.columns, requests.at(-1)?.columns);
      requests.push(request);
      return request.failedViews ? 'server' : 'rebuild';
    });
  };
  t.deepEqual(outcomes([0, 2, 4, 6]), ['rebuild', 'rebuild', 'rebuild', 'rebuild']);
  t.deepEqual(outcomes([0, 0.5, 9, 9.5, 10]), ['rebuild', 'server', 'rebuild', 'server', 'end']);
  // A snapshot may take so long that the server gives up the slot each time.
  t.deepEqual(outcomes([0, 5, 10], false), ['rebuild', 'server', 'end']);
  t.deepEqual(outcomes([0, 1000], false), ['rebuild', 'rebuild']);
});
