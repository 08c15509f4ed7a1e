/** When views are refreshed, in virtual time, and which changes a cycle takes. */
import test from 'ava';
import { staleWarner } from '../../src/connectors/postgres/refresh/refresh-warnings.ts';
import { LoadBudget } from '../../src/views/refresh/load-budget.ts';
import { PENDING_ROWS_MAX, PendingChanges } from '../../src/views/refresh/pending-changes.ts';
import { visibilityIn } from '../../src/views/refresh/snapshot.ts';
import { ViewState } from '../../src/views/refresh/view-state.ts';

const HOUR_MS = 3_600_000;
const BUSY = { freshnessMs: null, hasChanges: true, isAwaited: false };

/** The number of refreshes in an hour, for views with these costs whose tables always change. */
function refreshesPerHour(costs: readonly number[], freshnessMs: number | null): number[] {
  const budget = new LoadBudget();
  const views = costs.map((cost) => ({ cost, state: new ViewState(budget, 0) }));
  for (let now = 0; now < HOUR_MS; now += 250) {
    for (const { cost, state } of views) {
      if (state.isRunning && now >= state.startedAt + cost) state.succeed(1, cost, now);
      state.add('all');
      if (state.dueAt({ ...BUSY, now, freshnessMs }) <= now) state.start({ number: now, at: now });
    }
  }
  return views.map(({ state }) => state.status(HOUR_MS).refreshes);
}

test('views share a tenth of the time, and a slow one does not starve a quick one', (t) => {
  const costs = [10_000, 1000, 10];
  const counts = refreshesPerHour(costs, null);
  const workMs = counts.reduce((sum, count, i) => sum + count * costs[i], 0);
  t.true(workMs > 0.09 * HOUR_MS && workMs <= 0.1 * HOUR_MS + costs[0], `${workMs} ms`);
  t.is(counts[2], 3600);
});

test('a named freshness lifts the limit on the load', (t) => {
  t.deepEqual(refreshesPerHour([1000], 2000), [1800]);
});

test('changes follow by key right after a long first refresh', (t) => {
  const state = new ViewState(new LoadBudget(), 0);
  state.start({ number: 1, at: 0 });
  state.succeed(1, 60_000, 60_000);
  state.add(new Set(['["1"]']));
  t.is(state.dueAt({ ...BUSY, now: 60_000 }), 60_000);
  state.add('all');
  t.is(state.dueAt({ ...BUSY, now: 60_000 }), 660_000);
  t.is(state.status(100_000).lagMs, 100_000);
});

test('a view that keeps failing stores a limited number of warnings', async (t) => {
  const topics: string[] = [];
  const warn = staleWarner({ warn: async ({ topic }) => void topics.push(topic) });
  const name = { schema: 'public', table: 'totals' };
  const view = { view: name, table: name, mayWrite: async () => true };
  const status = new ViewState(new LoadBudget(), 0).status(0);
  for (let i = 0; i < 100; i++) await warn(view, { ...status, problem: `${Math.floor(i / 2)}` });
  t.deepEqual([topics.length, new Set(topics).size], [20, 20]);
});

test("a cycle's key queries delay only later cycles", (t) => {
  const state = new ViewState(new LoadBudget(), 0);
  state.start({ number: 1, at: 0 });
  state.succeed(1, 0, 0);
  state.noteKeyQueries(5);
  t.is(state.dueAt({ ...BUSY, now: 1000 }), 1000);
  state.endCycle(1000);
  t.is(state.dueAt({ ...BUSY, now: 1000 }), 1050);
});

test('a snapshot judges transaction ids across their wraparound', (t) => {
  const epoch = 2 ** 32;
  const sees = visibilityIn(`${epoch - 2}:${epoch + 6}:${epoch - 2},${epoch + 4}`);
  t.deepEqual([epoch - 3, epoch - 2, epoch - 1, 3, 4, 5, 6, 7].filter(sees), [
    epoch - 3,
    epoch - 1,
    3,
    5,
  ]);
});

test('too many changed rows stand for any row, and free their memory', (t) => {
  const pending = new PendingChanges();
  for (let i = 0; i <= PENDING_ROWS_MAX; i++)
    pending.add({ table: 1, xid: 7, textOf: () => `${i}` }, ['id']);
  pending.add({ table: 2, xid: 8, textOf: () => '1' }, ['id']);
  t.deepEqual(
    pending.take((xid) => xid === 7),
    [{ kind: 'any', table: 1 }],
  );
  t.deepEqual([pending.has(1), pending.has(2)], [false, true]);
  t.like(
    pending.take(() => true),
    [{ kind: 'rows', table: 2 }],
  );
});
