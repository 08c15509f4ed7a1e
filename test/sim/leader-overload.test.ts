/** The leader on an overloaded machine: loads are noisy, nodes stall and fail, and the input never changes. */
import test from 'ava';
import { between, seededRandom, unit } from '../../src/core/index.ts';
import { WINDOW_MS } from '../../src/leader/load-history.ts';
import { STABLE_MS } from '../../src/leader/rebalance.ts';
import type { Rules } from '../../src/leader/rules.ts';
import { LOOK_MS } from '../../src/leader/stage-watch.ts';
import { scaled } from '../helpers/soak.ts';
import { Fleet } from '../leader/helpers/fleet.ts';
import { specOf } from '../leader/helpers/specs.ts';

const SEEDS = Array.from({ length: scaled(3, 50) }, (_, i) => i + 1);

function running(spec, rules: Partial<Rules>): Fleet {
  const fleet = new Fleet(rules);
  for (const node of 'abc') fleet.join(node);
  fleet.submit(spec);
  return fleet;
}

/**
 * The moves in half an hour. For a minute or two at a time, one node is starved, so its tasks seem to work all the
 * time. Now and then, the leader changes.
 */
function movesInOverload(seed: number, rules: Partial<Rules>): number {
  const random = seededRandom(seed);
  const fleet = running(specOf(1, [1, 1, 1, 1, 1]), rules);
  const placed = fleet.assigned;
  let starved = 0;
  fleet.usage = ({ node }) => ({ busy: node === 'abc'[starved] ? 1 : 0.3 * unit(random) });
  for (let spell = 0; spell < 20; spell++) {
    fleet.pass(between(random, 2, 5) * (WINDOW_MS / 2));
    if (unit(random) < 0.3) fleet.replaceLeader();
    starved = (starved + between(random, 1, 3)) % 3;
  }
  return fleet.assigned - placed;
}

test('a load that wanders from node to node moves no task', (t) => {
  for (const seed of SEEDS) t.is(movesInOverload(seed, {}), 0, `seed ${seed}`);
  const hasty = movesInOverload(1, { lastingMs: STABLE_MS });
  t.log(`${hasty} moves if a gain need not last`);
  t.true(hasty > 0, 'the check notices a planted bug');
});

test('no task moves to a new node while that is suspected', (t) => {
  const countsOf = (rules: Partial<Rules>): number[] => {
    const fleet = running(specOf(1, [4]), rules);
    fleet.join('d');
    fleet.feed({ kind: 'suspects', nodes: new Set(['d']) });
    fleet.pass(4 * STABLE_MS);
    const whileSuspected = fleet.counts[3];
    fleet.feed({ kind: 'suspects', nodes: new Set() });
    fleet.pass(4 * STABLE_MS);
    return [whileSuspected, fleet.counts[3]];
  };
  t.deepEqual(countsOf({}), [0, 1]);
  t.deepEqual(countsOf({ isInDoubt: () => false }), [1, 1], 'the check notices a planted bug');
});

/** A job with an autoscaled stage of five tasks, which queues its input while it stands still. */
class ScaledJob {
  readonly fleet: Fleet;
  /** The share of their time that the input keeps the tasks busy. */
  load = 0.65;
  #backlogMs = 0;
  #busyMs = 0;

  constructor(rules: Partial<Rules>) {
    this.fleet = running({ ...specOf(1, [5]), autoscale: 'advise' }, rules);
  }

  get decisions(): string[] {
    return this.fleet.view.events
      .filter(({ kind }) => kind === 'stage-scaled')
      .map(({ text }) => text);
  }

  work(ms: number): void {
    for (let passed = 0; passed < ms; passed += LOOK_MS) {
      this.#backlogMs += this.load * LOOK_MS;
      const workedMs = Math.min(LOOK_MS, this.#backlogMs);
      this.#backlogMs -= workedMs;
      this.#busyMs += workedMs;
      this.fleet.reportAll(({ index }) => ({ counts: { busy: index < 5 ? this.#busyMs : 0 } }));
      this.fleet.look(LOOK_MS);
    }
  }

  /** Nothing commits, and the leader looks at the job every `lookMs`. */
  standStill(ms: number, lookMs = LOOK_MS): void {
    this.#backlogMs += this.load * ms;
    for (let passed = 0; passed < ms; passed += lookMs) this.fleet.look(lookMs);
  }
}

const faults: Record<string, (job: ScaledJob, ms: number) => void> = {
  'a node with a replica stalls': (job, ms) => {
    job.standStill(500);
    job.fleet.feed({ kind: 'suspects', nodes: new Set(['b']) });
    job.standStill(ms);
    job.fleet.feed({ kind: 'suspects', nodes: new Set() });
  },
  'a node restarts, and its tasks recover slowly': (job, ms) => {
    const node = job.fleet.sourceNode;
    job.fleet.answer = () => ({ state: 'recovering' });
    job.fleet.feed({ kind: 'node-dead', node });
    job.fleet.join(node);
    job.standStill(ms);
  },
  "the leader's node stalls": (job, ms) => job.standStill(ms, ms),
};

/** A job after six faults of 3 to 10 s. */
function afterFaults(seed: number, rules: Partial<Rules>): ScaledJob {
  const random = seededRandom(seed);
  const job = new ScaledJob(rules);
  for (const fault of [...Object.values(faults), ...Object.values(faults)]) {
    job.work(between(random, 70, 90) * 1000);
    fault(job, between(random, 3, 11) * 1000);
  }
  job.work(70_000);
  return job;
}

test('stalls and failovers rescale no stage, but a change of the input afterwards does', (t) => {
  for (const seed of SEEDS) {
    const job = afterFaults(seed, {});
    t.deepEqual(job.decisions, [], `seed ${seed}`);
    job.load = 0.3;
    job.work(5000);
    t.regex(job.decisions.join(), /^s1 should have 4 tasks/);
  }
});

const bugs = {
  'a suspected node is ignored': { isInDoubt: () => false },
  'recovering tasks are ignored': { isRecovering: () => false },
  'the leader does not notice its own stall': { wasStalled: () => false },
  'catching up counts as load': { catchUpMs: () => 0 },
} satisfies Record<string, Partial<Rules>>;

for (const [name, rules] of Object.entries(bugs)) {
  test(`faults rescale a stage when ${name}`, (t) => {
    t.notDeepEqual(afterFaults(1, rules).decisions, []);
  });
}
