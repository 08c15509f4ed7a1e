/** Deletions, types and transactions on their way to a table, and one missing guard after another. */
import test from 'ava';
import { OutputDriver, ResultBlock, ResultReader } from '../../src/connectors/index.ts';
import { LatestLines } from '../../src/kernels/index.ts';
import { DeliveryLog } from '../../src/worker/delivery/delivery-log.ts';
import { scaled } from '../helpers/soak.ts';
import { patched } from './patched.ts';
import { deliverChanges } from './results-world.ts';

const SEEDS = scaled(12, 1000);
const SEEDS_PER_BUG = 100;

const without = (piece: Uint8Array, lines: RegExp): Buffer =>
  Buffer.from(Buffer.from(piece).toString().replace(lines, ''));

const bugs: Record<string, () => () => void> = {
  'batches are cut inside a transaction': () =>
    patched(ResultReader, 'cut', () => ResultReader.prototype.cutAnywhere),
  'a transaction is halved after a timeout': () =>
    patched(
      OutputDriver,
      'batchTo',
      (batchTo) =>
        async function (this: OutputDriver, to) {
          const batch = await batchTo.call(this, to);
          const shorten = (records: number) => batch.shorten(records, { splitsTransaction: true });
          return { ...batch, shorten };
        },
    ),
  'a new attempt does not know the types in force': () =>
    patched(
      DeliveryLog,
      'write',
      (write) =>
        function (this: DeliveryLog, change) {
          return write.call(this, { ...change, types: undefined });
        },
    ),
  'a deletion is delivered as a put': () => patched(ResultBlock, 'operationAt', () => () => 'put'),
  'a file keeps deleted lines': () =>
    patched(
      LatestLines,
      'add',
      (add) =>
        function (this: LatestLines, piece) {
          add.call(this, without(piece, /^\\D.*\n/gm));
        },
    ),
};

test.serial(
  'whatever fails, a table has whole transactions and ends equal to its source',
  async (t) => {
    t.timeout(600_000);
    const sums = { deletions: 0, cuts: 0, spanning: 0 };
    for (let seed = 1; seed <= SEEDS; seed++) {
      const outcome = await deliverChanges(seed).catch((error: unknown) => {
        throw new Error(`seed ${seed}: ${error}`, { cause: error });
      });
      for (const name of ['deletions', 'cuts', 'spanning'] as const) sums[name] += outcome[name];
    }
    t.true(Math.min(...Object.values(sums)) >= SEEDS, JSON.stringify(sums));
  },
);

for (const [name, plant] of Object.entries(bugs)) {
  test.serial(`the simulator of results notices when ${name}`, async (t) => {
    const remove = plant();
    t.teardown(remove);
    for (let seed = 1; seed <= SEEDS_PER_BUG; seed++) {
      const problem = await deliverChanges(seed).then(() => null, String);
      if (problem === null) continue;
      remove();
      await t.notThrowsAsync(deliverChanges(seed));
      return t.regex(problem, /\(R\d/);
    }
    return t.fail(`nothing found in ${SEEDS_PER_BUG} seeds`);
  });
}
