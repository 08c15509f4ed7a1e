import test, { type ExecutionContext } from 'ava';
import { storeEarlier } from '../../../src/connectors/index.ts';
import { between, type Random, seededRandom, systemClock } from '../../../src/core/index.ts';
import type { FileSystem } from '../../../src/hydfs/index.ts';
import { type JobPlan, outputFileName, planJob, type SinkSpec } from '../../../src/job/index.ts';
import { isExported } from '../../../src/node/results/markers.ts';
import { openResults } from '../../../src/node/results/open-results.ts';
import { sinkOf } from '../../helpers/only-sink.ts';
import { openFiles, simDisk } from '../../hydfs/helpers.ts';
import { specOf } from '../../leader/helpers/specs.ts';

const NAME = 'counts.txt';

function planOf(sink: Partial<SinkSpec>): JobPlan {
  const spec = specOf(1, [1]);
  const file = `hydfs:${NAME}`;
  return planJob('0af3', {
    ...spec,
    sink: { ...spec.sink, keep: 'all', again: 'fail', ...sink, file },
  });
}

async function open(t: ExecutionContext, before: string | null): Promise<FileSystem> {
  const fs = await openFiles(simDisk().mount());
  t.teardown(() => fs.close());
  if (before === null) return fs;
  await fs.create(NAME);
  await fs.append(NAME, Buffer.from(before));
  return fs;
}

async function text(fs: FileSystem): Promise<string> {
  const pieces: Uint8Array[] = [];
  for await (const piece of fs.read(NAME)) pieces.push(piece);
  return Buffer.concat(pieces).toString();
}

async function publishResults(fs: FileSystem, plan: JobPlan, term: number): Promise<void> {
  await (await openResults({ fs, plan, term, clock: systemClock })).finish(true);
}

/** `fs` for somebody who dies before or behind one of his next appends. */
function dying(fs: FileSystem, random: Random): FileSystem {
  let left = between(random, 0, 4);
  const openWriter: FileSystem['openWriter'] = async (...args) => {
    const writer = await fs.openWriter(...args);
    const append: typeof writer.append = async (entry) => {
      if (left === 1) await writer.append(entry);
      if (left <= 1) throw new Error('killed');
      left -= 1;
      await writer.append(entry);
    };
    return { ...writer, append };
  };
  return new Proxy(fs, {
    get: (target, key) => {
      if (key === 'openWriter') return openWriter;
      const value: unknown = Reflect.get(target, key);
      return typeof value === 'function' ? value.bind(target) : value;
    },
  });
}

/** Ten megabytes, so that they take several appends. */
const large = Array.from({ length: 10_000 }, (_, i) => `${i}`.padStart(1000, '-')).join('\n');

for (const [again, before, expected] of [
  ['append', 'yesterday', `yesterday\n${large}\n`],
  ['append', 'yesterday\n', `yesterday\n${large}\n`],
  ['replace', 'yesterday\n', `${large}\n`],
] as const) {
  test(`results ${again} to ${JSON.stringify(before)} once, whoever dies while they are written`, async (t) => {
    const random = seededRandom(before.length);
    const fs = await open(t, before);
    const plan = planOf({ again });
    await fs.create(outputFileName(sinkOf(plan)));
    for (let at = 0; at < large.length; at += 1_000_000) {
      await fs.append(outputFileName(sinkOf(plan)), Buffer.from(large.slice(at, at + 1_000_000)));
    }
    await fs.append(outputFileName(sinkOf(plan)), Buffer.from('\n'));
    const found = { length: before.length, endsLine: before.endsWith('\n') };
    await storeEarlier(
      fs,
      sinkOf(plan),
      again === 'append' ? { kind: again, ...found } : { kind: again },
    );
    let deaths = 0;
    for (let epoch = 1; !(await isExported(fs, sinkOf(plan))); epoch++) {
      await publishResults(dying(fs, random), plan, epoch).catch(() => {
        deaths += 1;
      });
    }
    t.true(deaths > 0);
    t.true((await text(fs)) === expected);
    await publishResults(fs, plan, 99);
    t.is((await text(fs)).length, expected.length, 'what is complete is left alone');
  });
}

test('a table takes the place of the one before it when its job has ended', async (t) => {
  const fs = await open(t, 'b: 1\n');
  const plan = planOf({ keep: 'last', again: 'replace' });
  await storeEarlier(fs, sinkOf(plan), { kind: 'replace' });
  await fs.create(outputFileName(sinkOf(plan)));
  await fs.append(outputFileName(sinkOf(plan)), Buffer.from('c\tc: 1\na\ta: 1\nc\tc: 2\n'));
  t.is(await text(fs), 'b: 1\n');
  await publishResults(fs, plan, 1);
  t.is(await text(fs), 'a: 1\nc: 2\n');
});
