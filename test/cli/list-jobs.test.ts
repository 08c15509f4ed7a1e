/** What `jobs` and `status` say about the dead letters of a suspended local job, which only its files have. */
import { setImmediate as turn } from 'node:timers/promises';
import test from 'ava';
import { listJobs } from '../../src/cli/commands/jobs.ts';
import { fault } from '../../src/core/index.ts';
import { deadLettersFileName } from '../../src/job/index.ts';

const SIZES = [{ job: 'a1', bytes: 9, hasLetters: true }];
const LETTERS = Buffer.from('{}\n{}\n');

/** Every time limit expires at once. */
const clock = {
  timer(_ms: number, fire: () => void) {
    queueMicrotask(fire);
    return { cancel: () => undefined };
  },
};

function list(sizes: () => Promise<object[]>): ReturnType<typeof listJobs> {
  const service = {
    sizes,
    jobs: async () => [{ job: 'a1', state: 'suspended', stages: [] }],
    list: async (name: string) =>
      name === deadLettersFileName('a1') ? [{ name, length: LETTERS.length }] : [],
    async *read(name: string) {
      if (name === deadLettersFileName('a1')) yield LETTERS;
    },
  };
  return listJobs(service, { clock });
}

test('the dead letters of a local job are counted, however long that takes', async (t) => {
  const [job] = await list(() => turn(SIZES));
  t.like(job, { deadLetters: 2, health: { processed: { answer: 'no' } } });
});

test('if the owner of the files exits, the request fails so that it is repeated', async (t) => {
  const listing = list(() => Promise.reject(fault('LOG_CLOSED', { path: 'files' })));
  await t.throwsAsync(listing, { code: 'LOG_CLOSED' });
});
