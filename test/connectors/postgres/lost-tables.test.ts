import test from 'ava';
import { rebuildRequest } from '../../../src/connectors/postgres/source/lost-tables.ts';
import { present } from '../../../src/core/index.ts';

const LOSS = { table: 'postgres://db/shop/orders', problem: 'the slot is gone' };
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
