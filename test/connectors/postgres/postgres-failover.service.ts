/** A followed query when a standby of PostgreSQL 17 is promoted. */
import { rainstormCommand } from '../../helpers/processes.ts';
import { testUnless } from '../../helpers/skip.ts';
import { failoverMissing, LAGGING_FAILURE, promote } from './failover-trial.ts';

const trial = { program: { command: rainstormCommand(), env: {} }, orders: 50 };

testUnless(failoverMissing, 'a query continues on a standby that is promoted', async (t) => {
  const { results } = await promote({ ...trial, isLagging: false });
  t.true(results > 4);
});

testUnless(failoverMissing, 'the promotion of a lagging standby fails the job', async (t) => {
  await t.throwsAsync(promote({ ...trial, isLagging: true }), { message: LAGGING_FAILURE });
});
