/**
 * Kafka to Kafka: JSON orders are filtered and reshaped, exactly-once, on one local broker with three partitions.
 *
 *   sh bench/kafka/install.sh
 *   RAINSTORM_BIN=bin/rainstorm [RAINSTORM_BASELINE=OTHER] node bench/kafka/compare.ts [throughput] [latency]
 *     [--small] [--rounds N] [--no-quix]
 *
 * throughput  RainStorm and Quix Streams take turns on a filled topic; start and end are counted.
 * latency     Orders arrive at a steady rate. Measured from the producer's call to a `read_committed` consumer.
 *
 * A baseline executable takes turns with this one in both.
 * An independent consumer checks every result of every run. The broker and the clients share the machine with the
 * engines. KAFKA_BROKER names a running broker to use instead. Not measured: replication, TLS, keys, compression.
 */
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { parseArgs, promisify } from 'node:util';
import { Broker, freePorts } from '../../test/connectors/kafka/servers.ts';
import { machineLine, median, print, printTable, short } from '../harness.ts';

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    small: { type: 'boolean' },
    rounds: { type: 'string' },
    'no-quix': { type: 'boolean' },
  },
});
const { small } = values;
const PARTS = { throughput, latency };
const unknown = positionals.find((name) => !Object.hasOwn(PARTS, name));
if (unknown !== undefined) throw new Error(`no part ${unknown}; choose from ${Object.keys(PARTS)}`);
const ORDERS = small ? 50_000 : 500_000;
const ROUNDS = Number(values.rounds ?? (small ? 1 : 3));
const RATE = 5000;
const LATENCY_SECONDS = small ? 5 : 15;
/** Not counted in the latency: the sink connects, and the runtimes compile their code. */
const WARM_UP_SECONDS = 3;

const here = (path: string): string => join(import.meta.dirname, path);
const {
  RAINSTORM_BIN: executable = '',
  RAINSTORM_BASELINE: baseline = '',
  KAFKA_BROKER: running = '',
} = process.env;
const engine =
  executable === '' ? [process.execPath, here('../../src/main.ts')] : [resolve(executable)];
const engines = [
  { name: 'RainStorm', engine },
  ...(baseline === '' ? [] : [{ name: 'baseline', engine: [resolve(baseline)] }]),
];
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

function job(program: readonly string[], input: string, output: string): string[] {
  const [from, to] = [input, output].map((topic) => `kafka://${address}/${topic}`);
  return [...program, 'run', here('paid_orders.py'), from, '--to', to, '--data', join(dir, output)];
}

async function throughput(): Promise<void> {
  const input = `${prefix}-orders`;
  const [few, warm] = [`${prefix}-few`, `${prefix}-warm`];
  await client('create', input, few, warm);
  const results = await client<number>('fill', input, ORDERS);
  // A new broker creates its internal topics at the first transaction, which neither engine should pay for.
  await client('fill', few, 10);
  await run(job(engine, few, warm));
  const quix = [python, '-B', here('quix_orders.py'), address, input];
  const entrants = [
    ...engines.map(({ name, engine }) => ({
      name,
      command: (output: string) => job(engine, input, output),
    })),
    ...(values['no-quix']
      ? []
      : [
          { name: 'Quix Streams', command: (output: string) => [...quix, output, String(results)] },
        ]),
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
  const [own] = entrants;
  print(`${ORDERS} orders, ${results} results; medians of ${ROUNDS}`);
  printTable(
    ['engine', 'seconds', 'orders/s', "time / RainStorm's", 'each round'],
    entrants.map(({ name, seconds }) => {
      const took = median(seconds);
      const each = seconds.map((one) => one.toFixed(2)).join(' ');
      const ratio = median(seconds.map((one, round) => one / own.seconds[round]));
      return [name, took.toFixed(2), short(ORDERS / took), ratio.toFixed(2), each];
    }),
  );
}

async function latencies(program: readonly string[], label: string): Promise<number[]> {
  const [input, output] = ['in', 'out'].map((end) => `${prefix}-${end}-${label}`);
  await client('create', input, output);
  const [command, ...words] = job(program, input, output);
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
  const entrants = engines.map((entrant) => ({ ...entrant, rounds: [] as number[][] }));
  for (let round = 0; round < ROUNDS; round++) {
    for (const { name, engine, rounds } of entrants) {
      const sorted = await latencies(engine, `${name}-${round}`);
      rounds.push(quantiles.map((q) => sorted[Math.ceil(q * sorted.length) - 1]));
    }
  }
  const row = (name: string, ms: number[]): string[] => [name, ...ms.map((v) => v.toFixed(1))];
  print(`${RATE} orders/s for ${LATENCY_SECONDS} s, after ${WARM_UP_SECONDS} s of warm-up`);
  printTable(
    ['ms', 'p50', 'p90', 'p99', 'max'],
    entrants.flatMap(({ name, rounds }) => [
      ...rounds.map((each, i) => row(`${name}, round ${i + 1}`, each)),
      row(
        `${name}, median`,
        quantiles.map((_, i) => median(rounds.map((each) => each[i]))),
      ),
    ]),
  );
}

print(machineLine());
try {
  await broker?.start();
  for (const [name, measure] of Object.entries(PARTS)) {
    if (positionals.length === 0 || positionals.includes(name)) await measure();
  }
} finally {
  await broker?.kill();
  rmSync(dir, { recursive: true, force: true });
}
