import test from 'ava';
import { Pipeline } from '../../src/worker/tasks/pipeline.ts';
import { stillClock } from '../hydfs/helpers.ts';

const staged = {
  inputs: [],
  outputs: [],
  deaths: [],
  keep: null,
  tuplesIn: 1,
  tuplesOut: 0,
  filtered: 0,
};

test('a process has enough to do with two batches until it has answered one whole', async (t) => {
  const answers: PromiseWithResolvers<object>[] = [];
  const durable = Promise.withResolvers<void>();
  let commits = 0;
  const pipeline = new Pipeline({
    work: {
      prepare: async ({ tuples }) => ({ text: new Uint8Array(1), tuples }),
      stage: async () => staged,
      release: () => {},
    },
    operator: {
      submit: () => {
        answers.push(Promise.withResolvers());
        return answers.at(-1).promise;
      },
    },
    processes: 1,
    clock: stillClock,
    strategy: {
      pendingBytes: 0,
      commit: async () => {
        commits += 1;
      },
    },
    committed: () => {
      if (commits === 3) durable.resolve();
    },
    answered: () => {},
    broken: (error) => durable.reject(error),
  });
  const run = () => pipeline.run({ blocks: [], inputs: [], tuples: 2, bytes: 1 });
  run();
  t.false(pipeline.isSupplied);
  run();
  t.true(pipeline.isSupplied);
  const answer = { count: 1, answers: new Uint8Array(0), dead: [] };
  const rest = Promise.withResolvers();
  while (answers.length < 2) await null;
  answers[0].resolve({ ...answer, rest: rest.promise });
  await answers[0].promise;
  t.true(pipeline.isSupplied, 'a part is not all of it');
  rest.resolve({ ...answer, rest: null });
  answers[1].resolve({ ...answer, count: 2, rest: null });
  await durable.promise;
  t.false(pipeline.isSupplied);
});

test('batches that the operator answered together are one log entry', async (t) => {
  // No process saw the third batch, because all its records were dead.
  const flags = [true, true, undefined, false, false];
  const entries: object[] = [];
  const durable = Promise.withResolvers<void>();
  const pipeline = new Pipeline({
    work: {
      prepare: async ({ tuples }) => ({ text: new Uint8Array(1), tuples }),
      stage: async (_prepared, { changes }, _from, inputs) => ({ ...staged, inputs, changes }),
      release: () => {},
    },
    operator: {
      submit: async () => {
        const isContinued = flags.shift();
        const changes = isContinued === false ? ['state'] : undefined;
        return { count: 1, answers: new Uint8Array(0), dead: [], isContinued, changes, rest: null };
      },
    },
    processes: 1,
    clock: stillClock,
    strategy: {
      pendingBytes: 0,
      commit: async ({ inputs, changes, tuplesIn }) => {
        entries.push({ seqs: inputs.map(({ lastSeq }) => lastSeq), changes, tuplesIn });
      },
    },
    committed: () => {
      if (pipeline.idle) durable.resolve();
    },
    answered: () => {},
    broken: (error) => durable.reject(error),
  });
  for (const lastSeq of [1, 2, 3, 4, 5]) {
    pipeline.run({ blocks: [], inputs: [{ lastSeq, tuples: 1 }], tuples: 1, bytes: 1 });
  }
  await durable.promise;
  await pipeline.whenGivenIsDurable();
  t.deepEqual(entries, [
    { seqs: [1, 2, 3, 4], changes: ['state'], tuplesIn: 4 },
    { seqs: [5], changes: ['state'], tuplesIn: 1 },
  ]);
});

test('after a slow commit, the operator learns that its batches are meant to take longer', async (t) => {
  let now = 0;
  const planned: unknown[] = [];
  let durable = Promise.withResolvers<void>();
  const pipeline = new Pipeline({
    work: {
      prepare: async ({ tuples }) => ({ text: new Uint8Array(1), tuples }),
      stage: async () => staged,
      release: () => {},
    },
    operator: {
      submit: async ({ tags }) => {
        planned.push(tags?.batchMs);
        return { count: 1, answers: new Uint8Array(0), dead: [], rest: null };
      },
    },
    processes: 1,
    clock: { ...stillClock, now: () => now },
    strategy: {
      pendingBytes: 0,
      commit: async () => {
        now += planned.length === 2 ? 1000 : 1;
      },
    },
    committed: () => durable.resolve(),
    answered: () => {},
    broken: (error) => durable.reject(error),
  });
  for (let batch = 0; batch < 3; batch++) {
    durable = Promise.withResolvers();
    pipeline.run({ blocks: [], inputs: [], tuples: 1, bytes: 1 });
    await durable.promise;
  }
  t.deepEqual(planned, [undefined, 200, 500]);
});
