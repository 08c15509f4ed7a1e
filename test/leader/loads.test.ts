/** How the roles, the measured load and the state of tasks decide where the leader puts them. */
import test from 'ava';
import * as fc from 'fast-check';
import { COOLDOWN_MS, WINDOW_MS } from '../../src/leader/load-history.ts';
import { STABLE_MS } from '../../src/leader/rebalance.ts';
import { soundRules } from '../../src/leader/rules.ts';
import { scaled } from '../helpers/soak.ts';
import { Fleet } from './helpers/fleet.ts';
import { specOf } from './helpers/specs.ts';

const MB = 1_000_000;
const MEASURED_MS = 3 * WINDOW_MS + soundRules.lastingMs;

function stateful(sources: number, tasks: readonly number[]) {
  const spec = specOf(sources, tasks);
  return { ...spec, stages: spec.stages.map((stage) => ({ ...stage, type: 'aggregate' })) };
}

function fleetOf(nodes: string, spec, usage: Fleet['usage'] = null, cores = 2) {
  const fleet = new Fleet();
  fleet.usage = usage;
  for (const node of nodes) fleet.join(node, cores);
  fleet.submit(spec);
  return fleet;
}

test("a source, a single task and a sink's only writer each get a node of their own", (t) => {
  const spec = specOf(1, [1, 3, 3]);
  const connector = { kind: 'kafka', options: {} };
  for (const job of ['job', 'a', 'b', 'c']) {
    const fleet = new Fleet();
    for (const node of 'abc') fleet.join(node);
    fleet.submit({ ...spec, sink: { ...spec.sink, connector } }, job);
    const [source, single, middle, last] = [0, 1, 2, 3].map((stage) => fleet.nodesOf(stage, job));
    for (const nodes of [[source[0], single[0], last[0]], middle, last]) {
      t.deepEqual(nodes.toSorted(), ['a', 'b', 'c']);
    }
  }
});

test('a job of many tasks is spread evenly, although it is assigned in batches', (t) => {
  const fleet = fleetOf('abcdefg', specOf(2, [63, 49, 1]));
  for (const node of 'abcdefg') {
    const tasksOn = (stage: number) => fleet.nodesOf(stage).filter((each) => each === node).length;
    t.deepEqual([tasksOn(1), tasksOn(2)], [9, 7]);
  }
  fleet.pass(2 * STABLE_MS);
  t.is(fleet.assigned, 2 + 63 + 49 + 1);
});

test('a returning node takes the source rather than a large state, and else the small state', (t) => {
  for (const [stateBytes, moved] of [
    [350 * MB, 0],
    [40 * MB, 0],
    [1 * MB, 1],
  ]) {
    const fleet = fleetOf('a', stateful(1, [1]), ({ stage }) =>
      stage === 1 ? { stateBytes } : {},
    );
    fleet.pass(WINDOW_MS / 2);
    fleet.join('b');
    fleet.pass(MEASURED_MS);
    t.deepEqual([fleet.nodesOf(moved), fleet.nodesOf(1 - moved)], [['b'], ['a']]);
  }
});

test("a returning node takes another task of a stage rather than the sink's only writer", (t) => {
  const spec = specOf(1, [2]);
  const fleet = fleetOf('a', {
    ...spec,
    sink: { ...spec.sink, connector: { kind: 'kafka', options: {} } },
  });
  fleet.join('b');
  fleet.pass(2 * STABLE_MS);
  t.deepEqual(fleet.nodesOf(1), ['a', 'b']);
});

test('a large state moves only off a node that has no core to spare', (t) => {
  for (const [busy, nodes] of [
    [0.3, 1],
    [1, 2],
  ]) {
    const usage = ({ stage }) => (stage === 1 ? { busy, stateBytes: 350 * MB } : {});
    const fleet = fleetOf('a', stateful(1, [2]), usage);
    fleet.pass(WINDOW_MS / 2);
    fleet.join('b');
    fleet.pass(MEASURED_MS);
    t.is(new Set(fleet.nodesOf(1)).size, nodes);
  }
});

/** Four serial tasks on two nodes. Those that share a node with the source at first are busy. */
function lopsided(isBusy: (at: number) => boolean) {
  const fleet = fleetOf('ab', specOf(1, [1, 1, 1]));
  const hot = [0, 1, 2, 3].filter((stage) => fleet.nodesOf(stage)[0] === fleet.sourceNode);
  fleet.usage = ({ stage }, at) => ({ busy: hot.includes(stage) && isBusy(at) ? 1 : 0 });
  return { fleet, hotNodes: () => new Set(hot.map((stage) => fleet.nodesOf(stage)[0])).size };
}

test('two busy tasks part although the nodes have as many tasks, but not for a burst', (t) => {
  const lasting = lopsided(() => true);
  lasting.fleet.pass(MEASURED_MS);
  t.is(lasting.hotNodes(), 2);
  const burst = lopsided((at) => at <= 10_000);
  burst.fleet.pass(MEASURED_MS);
  t.is(burst.fleet.assigned, 4);
});

test('a new leader keeps the placement that the loads have led to', (t) => {
  const fleet = fleetOf('ab', specOf(1, [1, 1, 1]), ({ stage }) => ({ busy: stage === 0 ? 1 : 0 }));
  fleet.pass(MEASURED_MS);
  t.deepEqual(fleet.counts.toSorted(), [1, 3]);
  const { assigned } = fleet;
  fleet.replaceLeader();
  fleet.pass(MEASURED_MS);
  t.deepEqual([fleet.view.state, fleet.assigned], ['running', assigned]);
});

test('with steady loads and noise, moves come to an end', async (t) => {
  const shares = fc.array(fc.integer({ min: 0, max: 4 }), { minLength: 7, maxLength: 7 });
  const property = fc.property(shares, fc.nat(), (quarters, phase) => {
    const fleet = fleetOf('abc', specOf(2, [1, 2, 1, 1]), ({ stage, index }, at) => {
      const noise = 0.08 * Math.sin(phase + stage + at / 40_000);
      return { busy: Math.max(0, quarters[(2 * stage + index) % 7] / 4 + noise) };
    });
    fleet.pass(MEASURED_MS + COOLDOWN_MS);
    const { assigned } = fleet;
    fleet.pass(3 * COOLDOWN_MS);
    t.is(fleet.assigned, assigned);
  });
  await fc.assert(property, { seed: 1, numRuns: scaled(4, 200) });
});

test('a load that follows the source around moves it ever more rarely', (t) => {
  const fleet = fleetOf('ab', specOf(1, [2]));
  fleet.usage = ({ stage, node }) => ({ busy: stage === 1 && node === fleet.sourceNode ? 1 : 0 });
  fleet.pass(15 * COOLDOWN_MS + 5 * MEASURED_MS);
  t.is(fleet.assigned - 3, 5, 'it has stayed for 1, 2, 4 and 8 periods');
});

test('a task that has just moved returns at once after a drain', (t) => {
  const fleet = fleetOf('a', specOf(1, [1]));
  fleet.join('b');
  fleet.pass(2 * STABLE_MS);
  fleet.feed({ kind: 'withdrawn', nodes: new Set(['b']) });
  fleet.feed({ kind: 'withdrawn', nodes: new Set() });
  fleet.pass(2 * STABLE_MS);
  t.deepEqual([fleet.nodesOf(0), fleet.nodesOf(1)], [['a'], ['b']]);
});
