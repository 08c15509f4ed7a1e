/**
 * See `scripts/soak-live-files.mjs`. After each change of the leader, the files must become exact without a `stop`.
 */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parquetReadObjects } from 'hyparquet';
import { between, seededRandom, sleep, systemClock } from '../../src/core/index.ts';
import { until } from '../helpers/poll.ts';
import { Cluster, LONG_MS } from './cluster.ts';

const [rounds = 12, seed = 1] = process.argv.slice(2).map(Number);
const [KEYS, ROUND_RECORDS] = [10, 200];
const STREAM = `import rainstorm
events = rainstorm.jsonl('events.jsonl', follow=True)
events.branch().to('rows.csv')
events.branch().to('rows.parquet')
events.to('last.jsonl', keep='last', key='k')
rainstorm.run()
`;
const APPEND = {
  sources: [{ file: 'events.jsonl', follow: true }],
  stages: [{ name: 'copy', type: 'transform', run: 'identity' }],
  sink: { file: 'log.txt', format: 'value', again: 'append' },
};

const random = seededRandom(seed);
const cluster = await Cluster.make([], null, { hasConnectors: true });
const records: Record<string, number>[] = [];

function local(name: string, text: string): string {
  writeFileSync(join(cluster.dir, name), text);
  return join(cluster.dir, name);
}

async function done(...words: string[]): Promise<string> {
  const addresses = cluster.living.map(({ address }) => address).join(',');
  const { code, stdout, stderr } = await cluster.run([...words, '--cluster', addresses]);
  if (code !== 0) throw new Error(`${words.join(' ')}: ${stderr}`);
  return stdout;
}

/** Every third round adds a field, and with it a CSV column. */
async function feed(round: number): Promise<void> {
  const fresh = Array.from({ length: ROUND_RECORDS }, (_, i) => {
    return { k: i % KEYS, n: records.length + i, [`f${Math.floor(round / 3)}`]: 1 };
  });
  records.push(...fresh);
  const path = local('more', fresh.map((record) => `${JSON.stringify(record)}\n`).join(''));
  await done('fs', round === 0 ? 'create' : 'append', 'events.jsonl', path);
}

async function checkFiles(): Promise<void> {
  const lines = async (name: string) => (await done('fs', 'cat', name)).split('\n').slice(0, -1);
  const columns = [...new Set(records.flatMap(Object.keys))];
  const rows = records.map((record) => columns.map((name) => record[name] ?? '').join(','));
  assert.deepEqual(await lines('rows.csv'), [columns.join(','), ...rows]);
  assert.deepEqual(await lines('log.txt'), ['earlier', ...records.map((r) => JSON.stringify(r))]);
  const last = (await lines('last.jsonl')).map((line) => JSON.parse(line));
  assert.deepEqual(last, records.slice(-KEYS));
  const path = join(cluster.dir, 'rows.parquet');
  await done('fs', 'get', 'rows.parquet', path, '--overwrite');
  const read = await parquetReadObjects({ file: Uint8Array.from(readFileSync(path)).buffer });
  assert.deepEqual(
    read.map(({ n }) => Number(n)),
    records.map(({ n }) => n),
  );
}

async function whenExact(): Promise<void> {
  let problem: unknown = null;
  const isExact = async (): Promise<boolean> => {
    const [outcome] = await Promise.allSettled([checkFiles()]);
    problem = outcome.status === 'rejected' ? outcome.reason : null;
    return problem === null;
  };
  await until(isExact, { what: 'exact files', deadlineMs: LONG_MS }).catch((error: unknown) => {
    throw problem ?? error;
  });
}

/** A job that appends to a CSV file is restored from a savepoint, and then gets a field that the header lacks. */
async function restoreAndFail(): Promise<void> {
  const add = (line: string) => done('fs', 'append', 'few.jsonl', local('line', `${line}\n`));
  const whenFileIs = (text: string) =>
    until(async () => (await done('fs', 'cat', 'few.csv')) === text, {
      what: JSON.stringify(text),
      deadlineMs: LONG_MS,
    });
  await done('fs', 'create', 'few.jsonl', local('line', '{"a":1}\n'));
  await done('fs', 'create', 'few.csv', local('line', 'a\n0\n'));
  local('copy.py', 'import rainstorm\ns = rainstorm.jsonl()\ns.transform(dict)\ns.run()\n');
  const spec = {
    sources: [{ file: 'few.jsonl', follow: true }],
    stages: [{ name: 'copy', type: 'transform', run: './copy.py' }],
    sink: { file: 'few.csv', format: 'csv', again: 'append' },
  };
  const [job, savepoint] = [local('few.yaml', JSON.stringify(spec)), join(cluster.dir, 'saved')];
  await done('run', job, '--detach');
  await whenFileIs('a\n0\n1\n');
  await done('savepoint', 'few', savepoint);
  await add('{"a":2}');
  await whenFileIs('a\n0\n1\n2\n');
  await done('stop', 'few', '--now');
  await add('{"a":3}');
  await done('run', job, '--from', savepoint, '--detach');
  await whenFileIs('a\n0\n1\n2\n3\n');
  await add('{"a":4,"b":5}');
  await assert.rejects(done('attach', 'few', '--quiet'), /a result has the field 'b'/);
  await whenFileIs('a\n0\n1\n2\n3\n');
  console.log('a restored job repeats no row, and a field that does not fit fails it');
}

try {
  await cluster.grow(3);
  await cluster.voters(3);
  await cluster.whole();
  await feed(0);
  await done('fs', 'create', 'log.txt', local('earlier', 'earlier'));
  await done('run', local('stream.py', STREAM), '--detach');
  const append = local('append.yaml', JSON.stringify(APPEND));
  await done('run', append, '--detach');
  await whenExact();
  for (let round = 1; round <= rounds; round++) {
    const leader = await cluster.leader();
    await feed(round);
    await sleep(systemClock, between(random, 0, 3500)); // any moment up to the next snapshot
    const others = cluster.living.filter((node) => node !== leader);
    const isPaused = round % 3 === 2;
    if (isPaused) leader.signal('SIGSTOP');
    else await leader.kill();
    await cluster.leader(others);
    if (isPaused) leader.signal('SIGCONT');
    else await cluster.restart(leader);
    await cluster.complete();
    await cluster.voters(3);
    await cluster.whole();
    await whenExact();
    console.log(`round ${round}: exact after the leader was ${isPaused ? 'paused' : 'killed'}`);
  }
  await done('run', append, '--detach', '--restart');
  await feed(rounds + 1);
  await whenExact();
  for (const job of ['stream', 'append']) await done('stop', job);
  await checkFiles();
  console.log(`${records.length} records are exact in 4 files, also after --restart and stop`);
  await restoreAndFail();
} finally {
  await cluster.close();
}
