/** `--dead-after`: a stalled node lives, and a dead one is still found. */
import test from 'ava';
import { type Mode, type Rules, standardRules } from '../../src/membership/index.ts';
import { scaled } from '../helpers/soak.ts';
import { deaths, disagreements, lossy } from './membership-checks.ts';
import { World } from './membership-world.ts';

const PATIENCE_MS = 15_000;
const SEEDS = Array.from({ length: scaled(2, 50) }, (_, i) => i + 1);
const MODES: readonly Mode[] = [
  { version: 0, protocol: 'ping', suspicion: true },
  { version: 0, protocol: 'gossip', suspicion: true },
];
const IDLE = {
  tuplesInPerSecond: 0,
  tuplesOutPerSecond: 0,
  busyPermille: 0,
  loopDelayMs: 0,
  memoryMiB: 0,
  tasks: 0,
  diskFreeMiB: 0,
};

interface Setting {
  readonly deadAfterMs: readonly number[];
  readonly seed?: number;
  readonly mode?: Mode;
  readonly rules?: Rules;
}

function started({ seed = 1, ...rest }: Setting): World {
  const nodes = rest.deadAfterMs.length;
  const world = new World({ seed, nodes, network: lossy, wire: true, ...rest });
  for (const { core } of world.nodes) core.setLoad(IDLE);
  world.run(3000);
  return world;
}

/** Stops the nodes until just before their patience ends, and lists what has gone wrong. */
function afterStall(setting: Setting, stalled: readonly number[]): string[] {
  const world = started(setting);
  for (const node of stalled) world.pause(node, 'stop', PATIENCE_MS - 1000);
  world.run(PATIENCE_MS + 3000);
  // Lost packets cause brief suspicions at any time.
  world.runWhile(() => disagreements(world).length > 0, 3000);
  return [...deaths(world.events), ...disagreements(world)];
}

const all = (nodes: number, ms: number): number[] => Array.from({ length: nodes }, () => ms);

test('a stall that kills a node by default leaves patient nodes alive', (t) => {
  for (const mode of MODES) {
    t.not(afterStall({ mode, deadAfterMs: all(5, 0) }, [1]).length, 0);
    for (const seed of SEEDS) {
      t.deepEqual(afterStall({ seed, mode, deadAfterMs: all(2, PATIENCE_MS) }, [1]), []);
      t.deepEqual(afterStall({ seed, mode, deadAfterMs: all(5, PATIENCE_MS) }, [1, 3]), []);
    }
  }
});

test('a node gets its own patience from nodes that have the default', (t) => {
  const deadAfterMs = [0, PATIENCE_MS, 0, 0, 0];
  for (const mode of MODES) {
    for (const seed of SEEDS) t.deepEqual(afterStall({ seed, mode, deadAfterMs }, [1]), []);
  }
  const rules: Rules = { ...standardRules, patienceMs: (own) => own };
  t.not(afterStall({ deadAfterMs, rules }, [1]).length, 0, 'the check notices a planted bug');
});

test('a node with the default gets the patience that all others have', (t) => {
  const deadAfterMs = [PATIENCE_MS, 0, PATIENCE_MS];
  t.deepEqual(afterStall({ deadAfterMs }, [1]), []);
  const rules: Rules = { ...standardRules, patienceMs: (_, asked) => asked };
  t.not(afterStall({ deadAfterMs, rules }, [1]).length, 0, 'the check notices a planted bug');
});

test('a crash is found by all soon after the patience ends', (t) => {
  for (const mode of MODES) {
    for (const seed of SEEDS) {
      const world = started({ seed, mode, deadAfterMs: all(5, PATIENCE_MS) });
      world.crash(2);
      const isUnknown = (): boolean =>
        world.up().some((up) => world.status(up.index, 2) !== 'dead');
      const tookMs = world.runWhile(isUnknown, PATIENCE_MS + 5000) ?? Number.NaN;
      t.true(tookMs >= PATIENCE_MS, `${mode.protocol}, seed ${seed}: ${tookMs} ms`);
    }
  }
});

test('a restart replaces a patient node without the wait', (t) => {
  const world = started({ deadAfterMs: all(3, PATIENCE_MS) });
  world.crash(2);
  world.run(2000);
  world.restart(2, [0]);
  world.run(2000);
  t.deepEqual(disagreements(world), []);
});
