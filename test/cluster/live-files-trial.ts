/**
 * Followed jobs write HyDFS files of every kind on three nodes. After each change of the leader, the files
 * must become exact without a `stop`.
 */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parquetReadObjects } from 'hyparquet';
import { between, seededRandom, sleep, systemClock } from '../../src/core/index.ts';
import { until } from '../helpers/poll.ts';
import { Cluster, LONG_MS } from './cluster.ts';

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

type Records = Record<string, number>[];

interface Trial {
  /** The leader is killed in the first round, and paused in the second. */
  readonly rounds: number;
  readonly seed: number;
  readonly log: (line: string) => void;
}

function local(cluster: Cluster, name: string, text: string): string {
  writeFileSync(join(cluster.dir, name), text);
  return join(cluster.dir, name);
}

async function done(cluster: Cluster, ...words: string[]): Promise<string> {
  const addresses = cluster.living.map(({ address }) => address).join(',');
  const { code, stdout, stderr } = await cluster.run([...words, '--cluster', addresses]);
  if (code !== 0) throw new Error(`${words.join(' ')}: ${stderr}`);
  return stdout;
}

/** The first round and every third after it add a field, and with it a CSV column. */
async function feed(cluster: Cluster, records: Records, round: number): Promise<void> {
  const fresh = Array.from({ length: ROUND_RECORDS }, (_, i) => {
    return { k: i % KEYS, n: records.length + i, [`f${Math.ceil(round / 3)}`]: 1 };
  });
  records.push(...fresh);
  const path = local(
    cluster,
    'more',
    fresh.map((record) => `${JSON.stringify(record)}\n`).join(''),
  );
  await done(cluster, 'fs', round === 0 ? 'create' : 'append', 'events.jsonl', path);
}

async function checkFiles(cluster: Cluster, records: Records): Promise<void> {
  const lines = async (name: string) =>
    (await done(cluster, 'fs', 'cat', name)).split('\n').slice(0, -1);
  const columns = [...new Set(records.flatMap(Object.keys))];
  const rows = records.map((record) => columns.map((name) => record[name] ?? '').join(','));
  assert.deepEqual(await lines('rows.csv'), [columns.join(','), ...rows]);
  assert.deepEqual(await lines('log.txt'), ['earlier', ...records.map((r) => JSON.stringify(r))]);
  const last = (await lines('last.jsonl')).map((line) => JSON.parse(line));
  assert.deepEqual(last, records.slice(-KEYS));
  const path = join(cluster.dir, 'rows.parquet');
  await done(cluster, 'fs', 'get', 'rows.parquet', path, '--overwrite');
  const read = await parquetReadObjects({ file: Uint8Array.from(readFileSync(path)).buffer });
  assert.deepEqual(
    read.map(({ n }) => Number(n)),
    records.map(({ n }) => n),
  );
}

async function whenExact(cluster: Cluster, records: Records): Promise<void> {
  let problem: unknown = null;
  const isExact = async (): Promise<boolean> => {
    const [outcome] = await Promise.allSettled([checkFiles(cluster, records)]);
    problem = outcome.status === 'rejected' ? outcome.reason : null;
    return problem === null;
  };
  await until(isExact, { what: 'exact files', deadlineMs: LONG_MS }).catch((error: unknown) => {
    throw problem ?? error;
  });
}

/** A job that appends to a CSV file is restored from a savepoint, and then gets a field that the header lacks. */
async function restoreAndFail(cluster: Cluster): Promise<void> {
  const add = (line: string) =>
    done(cluster, 'fs', 'append', 'few.jsonl', local(cluster, 'line', `${line}\n`));
  const whenFileIs = (text: string) =>
    until(async () => (await done(cluster, 'fs', 'cat', 'few.csv')) === text, {
      what: JSON.stringify(text),
      deadlineMs: LONG_MS,
    });
  await done(cluster, 'fs', 'create', 'few.jsonl', local(cluster, 'line', '{"a":1}\n'));
  await done(cluster, 'fs', 'create', 'few.csv', local(cluster, 'line', 'a\n0\n'));
  local(
    cluster,
    'copy.py',
    'import rainstorm\ns = rainstorm.jsonl()\ns.transform(dict)\ns.run()\n',
  );
  const spec = {
    sources: [{ file: 'few.jsonl', follow: true }],
    stages: [{ name: 'copy', type: 'transform', run: './copy.py' }],
    sink: { file: 'few.csv', format: 'csv', again: 'append' },
  };
  const [job, savepoint] = [
    local(cluster, 'few.yaml', JSON.stringify(spec)),
    join(cluster.dir, 'saved'),
  ];
  await done(cluster, 'run', job, '--detach');
  await whenFileIs('a\n0\n1\n');
  await done(cluster, 'savepoint', 'few', savepoint);
  await add('{"a":2}');
  await whenFileIs('a\n0\n1\n2\n');
  await done(cluster, 'stop', 'few', '--now');
  await add('{"a":3}');
  await done(cluster, 'run', job, '--from', savepoint, '--detach');
  await whenFileIs('a\n0\n1\n2\n3\n');
  await add('{"a":4,"b":5}');
  await assert.rejects(done(cluster, 'attach', 'few', '--quiet'), /a result has the field 'b'/);
  await whenFileIs('a\n0\n1\n2\n3\n');
}

/** @throws unless every file is exact after each round, a restart, a stop and a restore */
export async function checkLiveFiles({ rounds, seed, log }: Trial): Promise<void> {
  const random = seededRandom(seed);
  const records: Records = [];
  const cluster = await Cluster.make();
  try {
    await cluster.grow(3);
    await cluster.voters(3);
    await cluster.whole();
    await feed(cluster, records, 0);
    await done(cluster, 'fs', 'create', 'log.txt', local(cluster, 'earlier', 'earlier'));
    await done(cluster, 'run', local(cluster, 'stream.py', STREAM), '--detach');
    const append = local(cluster, 'append.yaml', JSON.stringify(APPEND));
    await done(cluster, 'run', append, '--detach');
    await whenExact(cluster, records);
    for (let round = 1; round <= rounds; round++) {
      const leader = await cluster.leader();
      await feed(cluster, records, round);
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
      await whenExact(cluster, records);
      log(`round ${round}: exact after the leader was ${isPaused ? 'paused' : 'killed'}`);
    }
    await done(cluster, 'run', append, '--detach', '--restart');
    await feed(cluster, records, rounds + 1);
    await whenExact(cluster, records);
    for (const job of ['stream', 'append']) await done(cluster, 'stop', job);
    await checkFiles(cluster, records);
    log(`${records.length} records are exact in 4 files, also after --restart and stop`);
    await restoreAndFail(cluster);
    log('a restored job repeats no row, and a field that does not fit fails it');
  } finally {
    await cluster.close();
  }
}
