/**
 * Sources, tasks, channels and destinations as shipped, on a simulated disk, clock and network, under
 * power cuts, deaths, pauses and lost frames; `npm run soak -- worker` lives through more of them.
 */
import test from 'ava';
import { Standby } from '../../src/worker/state/standby.ts';
import { scaled } from '../helpers/soak.ts';
import { patched } from './patched.ts';
import { chaos, type Outcome } from './worker-chaos.ts';
import {
  drained,
  elastic,
  graphs,
  moving,
  parts,
  readers,
  windows,
  withChangelog,
  withFileLists,
  withRanges,
  withRetriedReaders,
  withRetries,
  withWriters,
} from './worker-jobs.ts';

/** One or two of each kind of job; from this one on they meet all kinds of faults. */
const SEED_FIRST = 17;
const SEEDS = 8;
const GRAPH_SEEDS = 4;
const ELASTIC_SEEDS = 5;
const STATE_SEEDS = 2;
const MOVING_SEEDS = 3;
const DRAINED_SEEDS = scaled(3, 300);
const WINDOW_SEEDS = 2;
const PART_SEEDS = 5;
const READER_SEEDS = scaled(4, 400);
const RANGE_SEEDS = scaled(6, 400);
const FILE_LIST_SEEDS = scaled(4, 400);
const RETRIED_READER_SEEDS = scaled(4, 400);
const WRITER_SEEDS = scaled(3, 300);
const MENDED_SEEDS = 6;
/** Of wall time; a busy machine takes its time. */
const TEST_MS = 600_000;

test.serial('whatever fails, a job comes to exactly what its sources say', async (t) => {
  t.timeout(TEST_MS);
  const sums: Record<string, number> = {};
  for (let seed = SEED_FIRST; seed < SEED_FIRST + SEEDS; seed++) {
    const { counted } = await chaos(seed).catch((error: unknown) => {
      const again = `npm run soak -- worker --seed ${seed}`;
      throw new Error(`seed ${seed}: ${error}\nIts history: ${again}`, { cause: error });
    });
    for (const [name, n] of Object.entries(counted)) sums[name] = (sums[name] ?? 0) + n;
  }
  t.log(JSON.stringify(sums));
  // A harness in which nothing happens loses nothing either.
  const least = { outputs: 15, letters: 0.5, cuts: 0.2, kills: 0.1, pauses: 0.05, leaders: 0.01 };
  for (const [name, each] of Object.entries(least)) {
    t.true(sums[name] >= each * SEEDS, `${name} ${sums[name]}`);
  }
});

test.serial('it does so where stages have several consumers and several producers', async (t) => {
  t.timeout(TEST_MS);
  for (let seed = 1; seed <= GRAPH_SEEDS; seed++) {
    const stages = graphs[seed % graphs.length];
    await chaos(seed, { wish: { stages } }).catch((error: unknown) => {
      throw new Error(`seed ${seed}: ${error}`, { cause: error });
    });
  }
  t.pass();
});

test.serial('it does so while stages grow and shrink', async (t) => {
  t.timeout(TEST_MS);
  let tables = 0;
  for (let seed = 1; seed <= ELASTIC_SEEDS; seed++) {
    const stages = seed % 5 === 0 ? { stages: graphs[(seed / 5) % graphs.length] } : {};
    const { counted } = await chaos(seed, { wish: { ...elastic, ...stages } }).catch((error) => {
      throw new Error(`seed ${seed}: ${error}`, { cause: error });
    });
    tables += counted.tables;
  }
  t.true(tables >= ELASTIC_SEEDS, `keys have moved ${tables} times`);
});

test.serial('it does so while the engine keeps the states of operators', async (t) => {
  t.timeout(TEST_MS);
  for (let seed = 1; seed <= STATE_SEEDS; seed++) {
    await chaos(seed, { wish: withChangelog[seed % 2] }).catch((error: unknown) => {
      throw new Error(`seed ${seed}: ${error}`, { cause: error });
    });
  }
  t.pass();
});

test.serial('it does so while states go to other tasks with their keys', async (t) => {
  t.timeout(TEST_MS);
  let tables = 0;
  for (let seed = 1; seed <= MOVING_SEEDS; seed++) {
    const { counted } = await chaos(seed, { wish: moving[seed % moving.length] }).catch((error) => {
      throw new Error(`seed ${seed}: ${error}`, { cause: error });
    });
    tables += counted.tables;
  }
  t.true(tables >= MOVING_SEEDS, `keys have moved ${tables} times`);
});

test.serial('it does so while standbys take over from drained nodes', async (t) => {
  t.timeout(TEST_MS);
  let takeovers = 0;
  const counting = (takeOver: Standby['takeOver']): Standby['takeOver'] =>
    async function (this: Standby, recovery) {
      const operator = await takeOver.call(this, recovery);
      if (operator !== null) takeovers += 1;
      return operator;
    };
  t.teardown(patched(Standby, 'takeOver', counting));
  for (let seed = 1; seed <= DRAINED_SEEDS; seed++) {
    const wish = drained[(seed + Math.floor(seed / 3)) % drained.length];
    await t.notThrowsAsync(chaos(seed, { wish }), `seed ${seed}`);
  }
  t.log(`${takeovers} takeovers`);
  t.true(takeovers >= DRAINED_SEEDS);
});

test.serial('it does so, in the order of each key, while several tasks deliver', async (t) => {
  t.timeout(TEST_MS);
  let writers = 0;
  for (let seed = 1; seed <= WRITER_SEEDS; seed++) {
    const wish = withWriters[seed % withWriters.length];
    const { counted } = await chaos(seed, { wish }).catch((error: unknown) => {
      throw new Error(`seed ${seed}: ${error}`, { cause: error });
    });
    writers += counted.writers;
  }
  t.true(writers >= 2 * WRITER_SEEDS, `${writers} writers have connected`);
});

test.serial('windows close as they would in one task while their keys go to others', async (t) => {
  t.timeout(TEST_MS);
  let tables = 0;
  for (let seed = 1; seed <= WINDOW_SEEDS; seed++) {
    const { counted } = await chaos(seed, { wish: windows }).catch((error: unknown) => {
      throw new Error(`seed ${seed}: ${error}`, { cause: error });
    });
    tables += counted.tables;
  }
  t.true(tables >= WINDOW_SEEDS, `keys have moved ${tables} times`);
});

test.serial(
  'joins, timers and windows give the results of one task while parts are rescaled',
  async (t) => {
    t.timeout(TEST_MS);
    let tables = 0;
    for (let seed = 1; seed <= PART_SEEDS; seed++) {
      const { counted } = await chaos(seed, { wish: parts[seed % parts.length] }).catch((error) => {
        throw new Error(`seed ${seed}: ${error}`, { cause: error });
      });
      tables += counted.tables;
    }
    t.true(tables >= Math.floor(PART_SEEDS / 2), `keys have moved ${tables} times`);
  },
);

test.serial(
  'several readers keep the order of one while they and their consumers are rescaled',
  async (t) => {
    t.timeout(TEST_MS);
    let tables = 0;
    for (let seed = 1; seed <= READER_SEEDS; seed++) {
      const { counted } = await chaos(seed, { wish: readers[seed % readers.length] }).catch(
        (error) => {
          throw new Error(`seed ${seed}: ${error}`, { cause: error });
        },
      );
      tables += counted.tables;
    }
    t.true(tables >= READER_SEEDS / 2, `keys have moved ${tables} times`);
  },
);

test.serial('they do so when they fetch their records themselves', async (t) => {
  t.timeout(TEST_MS);
  const sums = { ranges: 0, rereads: 0, continued: 0, lost: 0, tables: 0 };
  for (let seed = 1; seed <= RANGE_SEEDS; seed++) {
    const wish = withRanges[(seed + (seed >> 2)) % withRanges.length];
    const { counted } = await chaos(seed, { wish }).catch((error: unknown) => {
      throw new Error(`seed ${seed}: ${error}`, { cause: error });
    });
    for (const name of Object.keys(sums) as (keyof typeof sums)[]) sums[name] += counted[name];
  }
  t.log(JSON.stringify(sums));
  for (const [name, sum] of Object.entries(sums)) t.true(sum >= RANGE_SEEDS / 10, `${name} ${sum}`);
});

test.serial('they do so when they read several files in turn', async (t) => {
  t.timeout(TEST_MS);
  for (let seed = 1; seed <= FILE_LIST_SEEDS; seed++) {
    const wish = withFileLists[(seed + (seed >> 2)) % withFileLists.length];
    await t.notThrowsAsync(chaos(seed, { wish }), `seed ${seed}`);
  }
});

test.serial('they do so when their dead letters are retried', async (t) => {
  t.timeout(TEST_MS);
  let retries = 0;
  for (let seed = 1; seed <= RETRIED_READER_SEEDS; seed++) {
    const wish = withRetriedReaders[(seed + (seed >> 2)) % withRetriedReaders.length];
    const { counted } = await chaos(seed, { wish }).catch((error: unknown) => {
      throw new Error(`seed ${seed}: ${error}`, { cause: error });
    });
    retries += counted.retries;
  }
  t.true(retries >= RETRIED_READER_SEEDS / 2, `${retries} retries`);
});

test.serial('it does so when what died is taken in again by a mended script', async (t) => {
  t.timeout(TEST_MS);
  let retries = 0;
  for (let seed = 1; seed <= MENDED_SEEDS; seed++) {
    const { counted } = await chaos(seed, { wish: withRetries[seed % withRetries.length] }).catch(
      (error) => {
        throw new Error(`seed ${seed}: ${error}`, { cause: error });
      },
    );
    retries += counted.retries;
  }
  t.true(retries >= MENDED_SEEDS / 2, `letters were taken in ${retries} times`);
});

test.serial(
  'results stay exact when pooled kernel calls are overtaken by inline ones',
  async (t) => {
    t.timeout(TEST_MS);
    const wishes = [{}, {}, elastic, withChangelog[0], moving[0], parts[0]];
    for (const [i, wish] of wishes.entries()) {
      await t.notThrowsAsync(chaos(i + 1, { wish, hasSlowKernels: true }), `seed ${i + 1}`);
    }
  },
);

test.serial('the same seed gives the same life of a job', async (t) => {
  const runs: Outcome[] = [];
  for (const seed of [6, 6, 9]) runs.push(await chaos(seed));
  t.deepEqual(runs[0], runs[1]);
  t.not(runs[0].trace, runs[2].trace);
});
