import test from 'ava';
import * as fc from 'fast-check';
import { ringOrder } from '../../src/control/index.ts';
import { Crowding, type TaskLoad } from '../../src/leader/crowding.ts';
import { HEAVY_BYTES, placeTasks, worthwhileMoves } from '../../src/leader/scheduler.ts';
import { scaled } from '../helpers/soak.ts';

const numRuns = scaled(100, 5000);

const names = fc.uniqueArray(fc.string({ minLength: 1, maxLength: 12 }), {
  minLength: 1,
  maxLength: 9,
});
const anyCores = fc
  .array(fc.integer({ min: 1, max: 16 }), { minLength: 1, maxLength: 8 })
  .map((cores) => new Map(cores.map((count, i) => [`n${i}`, count])));
const anyLoad: fc.Arbitrary<TaskLoad> = fc.record({
  group: fc.constantFrom('a', 'b', 'c', 'd'),
  role: fc.constantFrom('serial', 'parallel', 'spare'),
  measured: fc.nat(8),
});

function alike(all: readonly string[]): Crowding {
  return new Crowding(new Map(all.map((node) => [node, 2])));
}

function stage(group: string, tasks: number, role: TaskLoad['role'] = 'parallel'): TaskLoad[] {
  return Array.from({ length: tasks }, () => ({ group, role, measured: 0 }));
}

function place(crowding: Crowding, loads: readonly TaskLoad[]): string[] {
  const tasks = loads.map((load) => ({ load, avoided: [] }));
  return placeTasks('job', crowding, tasks);
}

function movable(crowding: Crowding, load: TaskLoad, node: string, recoveryBytes = 0) {
  return { load, node, targets: crowding.nodes, recoveryBytes, isStarved: false };
}

/** The difference between the nodes that have the most and the fewest of `placed`. */
function unevenness(all: readonly string[], placed: readonly string[]): number {
  const counts = all.map((node) => placed.filter((each) => each === node).length);
  return Math.max(...counts) - Math.min(...counts);
}

test('the order of the ring does not depend on the order of the node list', async (t) => {
  await fc.assert(
    fc.property(names, (all) => {
      t.deepEqual(ringOrder([...all].reverse()), ringOrder(all));
    }),
    { seed: 3, numRuns },
  );
});

test('the tasks of a stage go round the ring, and without nodes they have no place', async (t) => {
  await fc.assert(
    fc.property(names, fc.nat(40), (all, tasks) => {
      const placed = place(alike(all), stage('s', tasks));
      for (let i = all.length; i < tasks; i++) t.is(placed[i], placed[i - all.length]);
    }),
    { seed: 3, numRuns },
  );
  t.deepEqual(place(alike([]), stage('s', 1)), []);
});

test('each stage, and its tasks with keys, are spread evenly whatever else the nodes run', async (t) => {
  const others = fc.array(fc.tuple(anyLoad, fc.nat()), { maxLength: 20 });
  const sizes = fc.array(fc.tuple(fc.integer({ min: 2, max: 12 }), fc.nat(8)), { maxLength: 4 });
  const property = fc.property(names, others, sizes, (all, running, stages) => {
    const crowding = alike(all);
    for (const [load, at] of running) crowding.add(load, all[at % all.length]);
    const loads = stages.flatMap(([keyed, spare], i) => [
      ...stage(`s${i}`, keyed),
      ...stage(`s${i}`, spare, 'spare'),
    ]);
    const placed = place(crowding, loads);
    for (const i of stages.keys()) {
      const isOwn = (task: number): boolean => loads[task].group === `s${i}`;
      const own = placed.filter((_, task) => isOwn(task));
      const keyed = placed.filter((_, task) => isOwn(task) && loads[task].role !== 'spare');
      t.true(unevenness(all, own) <= 1 && unevenness(all, keyed) <= 1);
    }
  });
  await fc.assert(property, { seed: 3, numRuns });
});

test('the serial tasks of a job avoid each other', async (t) => {
  const sizes = fc.array(fc.integer({ min: 2, max: 12 }), { maxLength: 4 });
  const property = fc.property(names, sizes, fc.nat(5), (all, stages, singles) => {
    const parallel = stages.flatMap((tasks, i) => stage(`s${i}`, tasks));
    const [first, ...rest] = parallel;
    const writer = first === undefined ? [] : [{ ...first, role: 'serial' as const }];
    const alone = Array.from({ length: singles }, (_, i) => stage(`one${i}`, 1, 'serial'));
    const loads = [...writer, ...rest, ...alone.flat(), ...stage('source', 1, 'serial')];
    const serial = place(alike(all), loads).filter((_, task) => loads[task].role === 'serial');
    t.is(new Set(serial).size, Math.min(all.length, serial.length));
  });
  await fc.assert(property, { seed: 3, numRuns });
});

test('a serial task avoids the busiest node, although that has the fewest tasks', (t) => {
  const crowding = alike(['busy', 'idle']);
  crowding.add({ group: 'other', role: 'parallel', measured: 4 }, 'busy');
  for (const load of stage('another', 3)) crowding.add(load, 'idle');
  t.deepEqual(place(crowding, stage('source', 1, 'serial')), ['idle']);
});

test('each node has a task before any has two, and then those with more cores have more', (t) => {
  const cores = new Map(Object.entries({ large: 8, middle: 4, small: 1 }));
  const placed = place(new Crowding(cores), stage('s', 13));
  t.is(new Set(placed.slice(0, 3)).size, 3);
  for (const [node, count] of cores) t.is(placed.filter((each) => each === node).length, count);
});

test('a list of nodes is avoided unless no other node would remain', (t) => {
  const [load] = stage('s', 1);
  const avoided = [['a'], ['b', 'c'], ['b']];
  t.deepEqual(placeTasks('job', alike(['a', 'b', 'c']), [{ load, avoided }]), ['c']);
});

test('tasks that were placed together have no reason to move', async (t) => {
  const property = fc.property(
    anyCores,
    fc.array(anyLoad, { maxLength: 30, size: 'max' }),
    (cores, loads) => {
      const crowding = new Crowding(cores);
      const tasks = place(crowding, loads).map((node, i) => movable(crowding, loads[i], node));
      t.deepEqual(worthwhileMoves(crowding, tasks), []);
    },
  );
  await fc.assert(property, { seed: 3, numRuns });
});

test('from any placement, moves end without repeating one, and leave heavy tasks alone', async (t) => {
  const bytes = fc.constantFrom(0, 1000, HEAVY_BYTES, HEAVY_BYTES + 1);
  const running = fc.array(fc.tuple(anyLoad, fc.nat(), bytes), { maxLength: 30, size: 'max' });
  const property = fc.property(anyCores, running, (cores, all) => {
    const crowding = new Crowding(cores);
    const tasks = all.map(([load, at, size]) =>
      movable(crowding, load, `n${at % cores.size}`, size),
    );
    for (const { load, node } of tasks) crowding.add(load, node);
    const seen = new Set<string>();
    const nextMove = () => worthwhileMoves(crowding, tasks).at(0);
    for (let move = nextMove(); move; move = nextMove()) {
      const { task, to } = move;
      const placement = tasks.map(({ node }) => node).join();
      if (seen.has(placement) || task.recoveryBytes > HEAVY_BYTES) return false;
      seen.add(placement);
      crowding.remove(task.load, task.node);
      crowding.add(task.load, to);
      task.node = to;
    }
    return seen.size <= 3 * tasks.length;
  });
  await t.notThrowsAsync(fc.assert(property, { seed: 3, numRuns }));
});

test('a small difference in measured load moves no task, and a large one does', (t) => {
  const moveFrom = (measured: number): string | undefined => {
    const crowding = alike(['a', 'b']);
    const [source] = stage('source', 1, 'serial');
    crowding.add(source, 'a');
    crowding.add({ group: 's', role: 'parallel', measured }, 'a');
    crowding.add({ group: 's', role: 'parallel', measured: 3 }, 'b');
    return worthwhileMoves(crowding, [movable(crowding, source, 'a')]).at(0)?.to;
  };
  t.deepEqual([moveFrom(4), moveFrom(8)], [undefined, 'b']);
});
