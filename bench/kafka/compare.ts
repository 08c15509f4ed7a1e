/**
 * Kafka to Kafka: JSON orders are filtered and reshaped, exactly-once, on one local broker with three partitions.
 *
 *   sh bench/kafka/install.sh
 *   RAINSTORM_BIN=bin/rainstorm node bench/kafka/compare.ts [throughput] [latency] [--small]
 *
 * throughput  RainStorm and Quix Streams take turns on a filled topic; start and end are counted.
 * latency     Orders arrive at a steady rate. Measured from the producer's call to a `read_committed` consumer.
 *
 * An independent consumer checks every result of every run. The broker and the clients share the machine with the
 * engines. KAFKA_BROKER names a running broker to use instead. Not measured: replication, TLS, keys, compression.
 */
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { promisify } from 'node:util';
import { Broker, freePorts } from '../../test/connectors/kafka/servers.ts';
import { benchOptions, machineLine, median, print, printTable, short } from '../harness.ts';

const { small, parts } = benchOptions(['throughput', 'latency']);
const ORDERS = small ? 50_000 : 500_000;
const ROUNDS = small ? 1 : 3;
const RATE = 5000;
const LATENCY_SECONDS = small ? 5 : 15;
/** Not counted in the latency: the sink connects, and the runtimes compile their code. */
const WARM_UP_SECONDS = 3;

const here = (path: string): string => join(import.meta.dirname, path);
const { RAINSTORM_BIN: executable = '', KAFKA_BROKER: running = '' } = process.env;
const engine =
  executable === '' ? [process.execPath, here('../../src/main.ts')] : [resolve(executable)];
const python = here('../../dist/quix/bin/python');
// Both engines get the same Python and packages. Quix Streams brings orjson.
process.env.PYTHON = python;
const dir = mkdtempSync(join(tmpdir(), 'rainstorm-bench-'));
const broker = running === '' ? new Broker(join(dir, 'kafka'), (await freePorts(1))[0]) : null;
const address = broker?.address ?? running;
const prefix = `bench-${Date.now()}`;

async function run([command, ...words]: readonly string[]): Promise<string> {
  const options = { cwd: dir, maxBuffer: 64 * 1024 * 1024 };
  return (await promisify(execFile)(command, words, options)).stdout;
}

async function client<T>(...words: readonly (string | number)[]): Promise<T> {
  return JSON.parse(await run([python, '-B', here('client.py'), address, ...words.map(String)]));
}

function job(input: string, output: string): string[] {
  const [from, to] = [input, output].map((topic) => `kafka://${address}/${topic}`);
  return [...engine, 'run', here('paid_orders.py'), from, '--to', to, '--data', join(dir, output)];
}

async function throughput(): Promise<void> {
  const input = `${prefix}-orders`;
  const [few, warm] = [`${prefix}-few`, `${prefix}-warm`];
  await client('create', input, few, warm);
  const results = await client<number>('fill', input, ORDERS);
  // A new broker creates its internal topics at the first transaction, which neither engine should pay for.
  await client('fill', few, 10);
  await run(job(few, warm));
  const quix = [python, '-B', here('quix_orders.py'), address, input];
  const entrants = [
    { name: 'RainStorm', command: (output: string) => job(input, output) },
    { name: 'Quix Streams', command: (output: string) => [...quix, output, String(results)] },
  ].map((entrant) => ({ ...entrant, seconds: [] as number[] }));
  for (let round = 0; round < ROUNDS; round++) {
    for (const [i, { command, seconds }] of entrants.entries()) {
      const output = `${prefix}-results-${round}-${i}`;
      await client('create', output);
      const start = performance.now();
      await run(command(output));
      seconds.push((performance.now() - start) / 1000);
      await client('check', output, ORDERS);
    }
  }
  const peer = median(entrants[1].seconds);
  print(`${ORDERS} orders, ${results} results; medians of ${ROUNDS}`);
  printTable(
    ['engine', 'seconds', 'orders/s', 'x Quix Streams', 'each round'],
    entrants.map(({ name, seconds }) => {
      const took = median(seconds);
      const each = seconds.map((one) => one.toFixed(2)).join(' ');
      return [name, took.toFixed(2), short(ORDERS / took), (peer / took).toFixed(2), each];
    }),
  );
}

async function latencies(round: number): Promise<number[]> {
  const [input, output] = ['in', 'out'].map((end) => `${prefix}-${end}-${round}`);
  await client('create', input, output);
  const [command, ...words] = job(input, output);
  const child = spawn(command, [...words, '--follow'], { stdio: ['ignore', 'ignore', 'pipe'] });
  const closed = once(child, 'close');
  let said = '';
  try {
    await new Promise((started, reject) => {
      child.stderr.setEncoding('utf8').on('data', (text: string) => {
        said += text;
        if (said.includes(') starts')) started(null);
      });
      void closed.then(() => reject(new Error(said)));
    });
    const count = (WARM_UP_SECONDS + LATENCY_SECONDS) * RATE;
    return await client<number[]>('latency', input, output, count, RATE, WARM_UP_SECONDS * RATE);
  } finally {
    child.kill('SIGINT');
    await closed;
  }
}

async function latency(): Promise<void> {
  const quantiles = [0.5, 0.9, 0.99, 1];
  const rounds: number[][] = [];
  for (let round = 0; round < ROUNDS; round++) {
    const sorted = await latencies(round);
    rounds.push(quantiles.map((q) => sorted[Math.ceil(q * sorted.length) - 1]));
  }
  const medians = quantiles.map((_, i) => median(rounds.map((each) => each[i])));
  const row = (name: string, ms: number[]): string[] => [name, ...ms.map((v) => v.toFixed(1))];
  print(`${RATE} orders/s for ${LATENCY_SECONDS} s, after ${WARM_UP_SECONDS} s of warm-up`);
  printTable(
    ['ms', 'p50', 'p90', 'p99', 'max'],
    [...rounds.map((each, i) => row(`round ${i + 1}`, each)), row('median', medians)],
  );
}

print(machineLine());
try {
  await broker?.start();
  if (parts.has('throughput')) await throughput();
  if (parts.has('latency')) await latency();
} finally {
  await broker?.kill();
  rmSync(dir, { recursive: true, force: true });
}
