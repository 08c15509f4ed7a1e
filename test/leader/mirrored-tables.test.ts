import test from 'ava';
import { taskKey } from '../../src/control/index.ts';
import { type JobSpec, planJob } from '../../src/job/index.ts';
import { viewMirroredTables } from '../../src/leader/mirrored-tables.ts';
import type { JobRun } from '../../src/leader/state.ts';
import { specOf } from './helpers/specs.ts';

/** One stage mirrors a followed table. */
function mirrorSpec(): JobSpec {
  const spec = specOf(1, [1]);
  const part = {
    inputs: [{ source: 'orders', numbers: [0], stages: [] }],
    outputs: [{ after: 'orders', stages: [] }],
  };
  return {
    ...spec,
    sources: [
      { ...spec.sources[0], file: 'postgres://db/shop/orders', follow: true, connector: {} },
    ],
    stages: [{ ...spec.stages[0], part }],
    sink: { ...spec.sink, file: 'sqlite:copy.db/orders', apply: true, connector: {} },
  } as JobSpec;
}

/** The source has read all that it had, and its oldest unacknowledged record has this age. */
function stateWith(unackedMs: number, counts: object): string | undefined {
  const gaugeOf = (waitingMs: number) => ({ lag: { waitingMs }, departures: [], counts });
  const attempts = new Map([
    [taskKey(0, 0), { gauge: gaugeOf(unackedMs) }],
    [taskKey(1, 0), { gauge: gaugeOf(0) }],
  ]);
  const run = { plan: planJob('copy', mirrorSpec()), attempts } as JobRun;
  return viewMirroredTables(run, true).tables?.[0].state;
}

test('a table is copying until its first rows are committed, unless it has none', (t) => {
  t.is(stateWith(300, {}), 'copying', 'no stage has counted them yet');
  t.is(stateWith(0, { out: 50 }), 'copying');
  t.is(stateWith(300, { out: 50, delivered: 50 }), 'following');
  t.is(stateWith(0, {}), 'following');
});
