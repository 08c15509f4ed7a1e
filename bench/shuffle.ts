/**
 * What wide stages and a delivery task cost the engine, from which the size of a cluster is derived.
 *
 *   node bench/shuffle.ts [--small] [channels] [delivery] [kafka]
 *
 *   channels   two stages of N tasks with N x N channels over TCP, because the second has another key
 *   delivery   one stage that writes to a file, or through the delivery task to SQLite
 *   kafka      the same to a topic; needs `sh bench/kafka/install.sh`. KAFKA_BROKER names a running broker.
 *
 * Each job runs over few and over many records, which separates the fixed cost from the cost per
 * record. CPU time is the engine's, without operators. Not measured: replication, TLS, a network.
 */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { writeProgram } from '../scripts/packaging/test-program.mjs';
import { assert } from '../src/core/index.ts';
import { Broker, freePorts } from '../test/connectors/kafka/servers.ts';
import { engineCost } from './engine-cost.ts';
import { benchOptions, machineLine, print, printTable } from './harness.ts';

const { small, parts } = benchOptions(['channels', 'delivery', 'kafka']);
const [FEW, MANY] = small ? [100, 2000] : [1000, 500_000];
const WIDTHS = small ? [2] : [2, 20, 64];
const PADDING = 'x'.repeat(60);
/** Stands for a sink with a new topic. */
const KAFKA = 'kafka';

const folder = mkdtempSync(join(tmpdir(), 'rainstorm-shuffle-'));
const program = join(folder, 'rainstorm.cjs');
const { KAFKA_BROKER: running = '' } = process.env;
const needsBroker = parts.has('kafka') && running === '';
const broker = needsBroker ? new Broker(join(folder, 'kafka'), (await freePorts(1))[0]) : null;
const address = broker?.address ?? running;

print(machineLine());
try {
  await writeProgram(program, 24);
  for (const count of [FEW, MANY]) {
    const lineOf = (id: number): string =>
      `{"id": ${id}, "user": "u${id % 99_991}", "text": "${PADDING}"}\n`;
    writeFileSync(
      join(folder, `${count}.jsonl`),
      Array.from({ length: count }, (_, id) => lineOf(id)).join(''),
    );
  }
  const rows: string[][] = [];
  const file = '{ file: out, format: value }';
  for (const tasks of parts.has('channels') ? WIDTHS : []) {
    const stages = [`name: a, tasks: ${tasks}`, `name: b, tasks: ${tasks}, keyBy: user`];
    rows.push([`${tasks} x ${tasks} channels`, ...(await costs(stages, file))]);
  }
  if (parts.has('delivery')) {
    rows.push(['to a file', ...(await costs(['name: a'], file))]);
    rows.push(['to SQLite', ...(await costs(['name: a'], "{ url: 'sqlite:out.db/records' }"))]);
  }
  if (parts.has('kafka')) {
    await broker?.start();
    rows.push(['to Kafka', ...(await costs(['name: a'], KAFKA))]);
  }
  printTable(['job', 'fixed CPU s', 'µs per record', 'peak MiB'], rows);
} finally {
  await broker?.kill();
  rmSync(folder, { recursive: true, force: true });
}

async function costs(stages: readonly string[], sink: string): Promise<string[]> {
  const run = async (count: number) => {
    const dir = mkdtempSync(join(folder, 'job-'));
    const topic = sink === KAFKA ? `shuffle-${Date.now()}` : null;
    if (topic !== null) kafkaClient('create', topic);
    const lines = [
      `sources: [{ file: ../${count}.jsonl, format: json }]`,
      'stages:',
      ...stages.map((stage) => `  - { type: transform, run: identity, ${stage} }`),
      `sink: ${topic === null ? sink : `{ url: 'kafka://${address}/${topic}' }`}`,
    ];
    writeFileSync(join(dir, 'job.yaml'), lines.join('\n'));
    const cost = await engineCost(program, dir, ['run', 'job.yaml', '--quiet', '--transport=tcp']);
    const found =
      topic === null
        ? distinctResults(dir, sink)
        : Number(kafkaClient('distinct', topic, `${count}`));
    assert(found === count, 'every record is in the sink');
    rmSync(dir, { recursive: true });
    return cost;
  };
  const [few, many] = [await run(FEW), await run(MANY)];
  const perRecord = ((many.cpu - few.cpu) * 1000) / (MANY - FEW);
  return [(few.cpu / 1000).toFixed(1), perRecord.toFixed(1), many.mebibytes.toFixed(0)];
}

function kafkaClient(...words: readonly string[]): string {
  const [python, client] = ['../dist/quix/bin/python', 'kafka/client.py'].map((path) =>
    join(import.meta.dirname, path),
  );
  return execFileSync(python, ['-B', client, address, ...words], { encoding: 'utf8' });
}

function distinctResults(dir: string, sink: string): number {
  if (!sink.includes('sqlite:')) {
    return new Set(readFileSync(join(dir, 'out'), 'utf8').trimEnd().split('\n')).size;
  }
  const database = new DatabaseSync(join(dir, 'out.db'));
  const row = database.prepare('SELECT count(DISTINCT id) AS n FROM records').get();
  database.close();
  return Number(row?.n);
}
