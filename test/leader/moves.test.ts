/** Tasks that move although their node is alive. */
import test from 'ava';
import * as fc from 'fast-check';
import { planJob } from '../../src/job/index.ts';
import { describeUnfitNodes } from '../../src/leader/index.ts';
import { movesFreely } from '../../src/leader/movable-tasks.ts';
import { STABLE_MS } from '../../src/leader/rebalance.ts';
import { UNREACHABLE_MS } from '../../src/leader/unreachable.ts';
import { isMovableScript } from '../../src/worker/tasks/final-output.ts';
import { Fleet } from './helpers/fleet.ts';
import { specOf } from './helpers/specs.ts';

const LONG_MS = 200_000;
const NO_ROUTE = {
  fault: { code: 'CONNECTOR_WAITING', message: 'no route', parameters: { kind: 'unavailable' } },
};

function refusal(message: string, code = 'CONNECTOR_FAILED', parameters = {}) {
  return { state: 'failed', fault: { code, message, parameters } };
}

/** Six tasks on node a, and the empty nodes b and c. */
function piledUp(answer?: Fleet['answer']) {
  const fleet = new Fleet();
  fleet.answer = answer ?? fleet.answer;
  fleet.join('a');
  fleet.submit(specOf(1, [5]));
  fleet.join('b');
  fleet.join('c');
  return fleet;
}

test('tasks spread out with the fewest moves, once the nodes have stopped changing', (t) => {
  const fleet = piledUp();
  fleet.pass(STABLE_MS);
  fleet.join('d');
  fleet.pass(STABLE_MS);
  t.deepEqual(fleet.counts, [6, 0, 0, 0]);
  fleet.pass(LONG_MS);
  t.deepEqual(fleet.counts, [2, 2, 1, 1]);
  t.is(fleet.assigned, 6 + 4);
  t.is(fleet.sourceNode, 'a', 'stateless tasks move first');
});

test('an idle node gets its whole share without waiting for measurements', (t) => {
  const fleet = new Fleet();
  fleet.join('a');
  fleet.submit(specOf(1, [1, 1, 1, 1, 1]));
  fleet.join('b');
  fleet.join('c');
  fleet.pass(2 * STABLE_MS);
  t.deepEqual(fleet.counts, [2, 2, 2]);
});

test('no task of any job moves while the last one is recovering', (t) => {
  const fleet = new Fleet();
  fleet.join('a');
  fleet.submit(specOf(1, [3]));
  fleet.submit(specOf(1, [3]), 'other');
  fleet.answer = () => ({ state: 'recovering' });
  fleet.join('b');
  fleet.pass(LONG_MS);
  t.deepEqual(fleet.counts, [7, 1]);
});

test('with any cores, a new job stays where it was placed, and spreading out comes to an end', async (t) => {
  const cores = fc.array(fc.integer({ min: 1, max: 16 }), { minLength: 2, maxLength: 6 });
  const property = fc.property(
    cores,
    fc.integer({ min: 1, max: 20 }),
    ([late, ...early], tasks) => {
      const fleet = new Fleet();
      for (const [index, count] of early.entries()) fleet.join(`n${index}`, count);
      fleet.submit(specOf(1, [tasks]));
      fleet.pass(2 * STABLE_MS);
      t.is(fleet.assigned, tasks + 1);
      fleet.join('late', late);
      fleet.pass(6 * STABLE_MS);
      const detours = fleet.assigned - (tasks + 1) - fleet.counts.at(-1);
      t.true(detours <= 1, 'tasks move to the new node, and one may fill a gap that they leave');
    },
  );
  await fc.assert(property, { seed: 1, numRuns: 30 });
});

test('a withdrawn node loses its tasks at once, and gets none until it is available again', (t) => {
  const fleet = piledUp();
  fleet.feed({ kind: 'withdrawn', nodes: new Set(['a']) });
  t.deepEqual(fleet.counts, [0, 3, 3]);
  fleet.submit(specOf(1, [5]), 'other');
  fleet.pass(LONG_MS);
  t.deepEqual(fleet.counts, [0, 6, 6]);
  fleet.feed({ kind: 'withdrawn', nodes: new Set() });
  fleet.pass(LONG_MS);
  t.deepEqual(fleet.counts, [4, 4, 4]);
});

test('a task that only a draining node can run returns there and stays', (t) => {
  const fleet = piledUp((node, { stage }) => (node !== 'a' && stage === 0 ? refusal('no') : {}));
  fleet.feed({ kind: 'withdrawn', nodes: new Set(['a']) });
  fleet.pass(LONG_MS);
  t.is(fleet.view.state, 'running');
  t.is(fleet.sourceNode, 'a');
  t.is(fleet.assigned, 6 + 6 + 2);
});

test('a node that rejects a task is named, and is not offered the other tasks of that stage', (t) => {
  const fleet = piledUp((node, { stage }) =>
    node === 'b' && stage === 1 ? refusal('no password') : {},
  );
  fleet.pass(LONG_MS);
  t.deepEqual(fleet.counts, [2, 1, 3]);
  t.is(fleet.sourceNode, 'b');
  t.regex(describeUnfitNodes(fleet.view).join(), /^b cannot run signs\/s1\[\d\]: no password$/);
  t.is(fleet.view.events.filter(({ text }) => text.includes('rejected')).length, 1);
  fleet.feed({ kind: 'node-dead', node: 'b' });
  t.is(fleet.view.unfitNodes, undefined);
});

test('tasks that a move would harm stay on an overloaded node', (t) => {
  const spec = specOf(4, [1]);
  const withSources = (file, connector) => ({
    ...spec,
    sources: spec.sources.map((source) => ({ ...source, file, connector })),
  });
  const plan = (changed) => planJob('job', changed);
  const attempt = (stage: number, counts = {}) => ({
    stage,
    index: 0,
    phase: 'running',
    gauge: { outage: null, counts },
  });
  t.true(movesFreely(plan(spec), attempt(0)));
  t.false(movesFreely(plan(spec), attempt(1, { in: 5, out: 5 })));
  for (const change of [{ type: 'aggregate' }, { protocol: 'text' }]) {
    t.true(movesFreely(plan({ ...spec, stages: [{ ...spec.stages[0], ...change }] }), attempt(1)));
  }
  t.false(movesFreely(plan(spec), attempt(0, { copying: 0 })));
  t.false(movesFreely(plan({ ...spec, exactlyOnce: false }), attempt(0)));
  const table = withSources('sqlite:a.db/t', { kind: 'sqlite', options: {} });
  const listener = withSources('http://127.0.0.1:80', { kind: 'http', options: { listen: true } });
  for (const tied of [table, listener]) t.false(movesFreely(plan(tied), attempt(0)));
});

test('a script that may print a footer moves neither for balance nor for a route', (t) => {
  for (const report of [{}, NO_ROUTE]) {
    const fleet = piledUp((_, { stage }) =>
      stage === 1 ? { ...report, counts: { in: 5, out: 5 }, facts: {} } : {},
    );
    fleet.pass(LONG_MS);
    t.true(fleet.counts[0] >= 5 && fleet.assigned <= 6 + 1, 'only the source may move');
  }
  t.false(isMovableScript({ protocol: 'lines' }, { isFresh: true }));
  t.true(isMovableScript({ protocol: 'lines' }, { isFresh: false }));
  t.true(isMovableScript({ protocol: 'lines', bundled: 'filter' }, { isFresh: true }));
});

function submittedTo(answer: Fleet['answer']) {
  const fleet = new Fleet();
  fleet.answer = (node, task) => (task.stage === 0 ? answer(node, task) : {});
  for (const node of 'abc') fleet.join(node);
  fleet.submit(specOf(1, [1]));
  return fleet;
}

test('a job fails once every node has rejected a task, with the cause of each', (t) => {
  const { view, assigned } = submittedTo((node) => refusal(`cause ${node}`));
  t.is(view.state, 'failed');
  t.is(assigned, 1 + 3);
  for (const node of 'abc') t.true(view.reason.includes(`cause ${node}`), view.reason);
});

test('a task waits for the host of its SQLite file, and fails if the file is gone there', (t) => {
  for (const [hasFile, state] of [
    [true, 'running'],
    [false, 'failed'],
  ]) {
    const fleet = new Fleet();
    for (const node of 'abc') fleet.join(node);
    fleet.submit({ ...specOf(1, [1]), names: 'hydfs' });
    fleet.answer = (here, { stage }) => {
      if (stage > 0 || (here === 'home' && hasFile)) return {};
      return refusal('missing', 'DATABASE_ELSEWHERE', { path: '/db', host: 'home', here });
    };
    fleet.feed({ kind: 'node-dead', node: fleet.sourceNode });
    fleet.pass(LONG_MS);
    t.deepEqual([fleet.view.state, fleet.assigned], ['running', 2 + 2]);
    t.regex(describeUnfitNodes(fleet.view)[0], /needs a running node on home/);
    fleet.join('home');
    t.deepEqual([fleet.view.state, fleet.assigned], [state, 2 + 3]);
  }
});

test('a failure that does not depend on the node is not repeated elsewhere', (t) => {
  const needsTypes = refusal('too narrow', 'CONNECTOR_FAILED', { wider: 'n' });
  for (const failure of [refusal('a bug', 'OPERATOR_PROTOCOL'), needsTypes]) {
    const { view, assigned } = submittedTo(() => failure);
    t.deepEqual([view.state, assigned], ['failed', 2]);
  }
});

test('a mirror fails at one of its tables, but not at one that has left it', (t) => {
  const tables = [{ name: 'kept', source: 'db://host/kept', sink: 'db://copy/kept' }];
  const mirror = {
    source: 'db://host/*',
    sink: 'db://copy/{table}',
    exclude: [],
    follow: true,
    tables,
  };
  const stateAfter = (url: string) => {
    const fleet = new Fleet();
    const failures = [refusal('it is gone', 'CONNECTOR_FAILED', { url, table: url })];
    fleet.answer = (_, { stage }) => (stage === 0 && failures.pop()) || {};
    fleet.join('a');
    fleet.submit({ ...specOf(1, [1]), mirror });
    fleet.pass(LONG_MS);
    return fleet.view.state;
  };
  t.deepEqual(['db://host/kept', 'db://host/left'].map(stateAfter), ['failed', 'running']);
});

test('a task finds the only node with a route to its database, and stays there', (t) => {
  const fleet = piledUp((node, { stage }) => (stage === 0 && node !== 'c' ? NO_ROUTE : {}));
  fleet.pass(UNREACHABLE_MS - 1000);
  t.is(fleet.sourceNode, 'a');
  fleet.pass(LONG_MS);
  t.is(fleet.sourceNode, 'c');
  t.deepEqual(describeUnfitNodes(fleet.view), ['b cannot run signs/source[0]: no route']);
  const { assigned } = fleet;
  fleet.pass(LONG_MS);
  t.is(fleet.assigned, assigned);
});

test('a database that is down fails no job, and no node is blamed for it', (t) => {
  const fleet = submittedTo(() => NO_ROUTE);
  fleet.pass(10 * UNREACHABLE_MS);
  t.is(fleet.view.state, 'running');
  t.is(fleet.view.unfitNodes, undefined);
  t.is(fleet.assigned, 2 + 6, 'the second round of all nodes takes twice as long');
});
