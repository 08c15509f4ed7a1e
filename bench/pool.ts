/**
 * Whether the thread pool keeps a busy node responsive. A node converts CSV rows to JSON and partitions them by key for
 * several jobs at once, with and without its pool. Meanwhile this process sends it SWIM pings and loads the data of its web UI.
 *
 *   RAINSTORM_BIN=bin/rainstorm node bench/pool.ts [--small]
 *
 * The two settings take turns and must write the same lines. Not measured: several nodes, slow operators.
 */
import { createSocket } from 'node:dgram';
import { on } from 'node:events';
import { copyFileSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { present, sleep, systemClock } from '../src/core/index.ts';
import {
  decodePacket,
  defaultMode,
  encodePacket,
  keyOf,
  sealPacket,
} from '../src/membership/index.ts';
import { Cluster, type ClusterProcess } from '../test/cluster/cluster.ts';
import { benchOptions, machineLine, median, print, printTable, ResultHash } from './harness.ts';

const { small } = benchOptions();
const ROWS = small ? 100_000 : 300_000;
const ROUNDS = small ? 1 : 2;
/** By default, the pool would start only after more work than the warm-up jobs are. */
const SETTINGS = { '--threads 0': ['--threads', '0'], '--threads 1': ['--threads', '1'] };
const JOBS = 3;
const PROBE_MS = 5;

/** A busy node, and what has been measured on it. */
class Subject {
  readonly pings: number[] = [];
  readonly views: number[] = [];
  readonly seconds: number[] = [];
  /** CPU seconds of its main thread */
  readonly mainSeconds: number[] = [];
  readonly #cluster: Cluster;
  readonly #node: ClusterProcess;
  #jobs = 0;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
    [this.#node] = cluster.nodes;
  }

  async prepare(): Promise<void> {
    const source = join(this.#cluster.dir, 'in.csv');
    const row = (i: number): string =>
      `${i},user-${(i * 7919) % 5000},/shop/item/${i % 977},${i % 500}.25,"Lane, Hill"\n`;
    writeFileSync(
      source,
      `id,user,path,price,street\n${Array.from({ length: ROWS }, (_, i) => row(i)).join('')}`,
    );
    const operator = new URL('operators/forward_all.py', import.meta.url);
    copyFileSync(operator, join(this.#cluster.dir, 'forward_all.py'));
    await this.#done('fs', 'create', 'in.csv', source);
    await Promise.all([this.#job(), this.#job()]);
  }

  /** Runs the jobs while it probes the node; returns a hash of their output. */
  async round(): Promise<string> {
    const over = new AbortController();
    const mainBefore = this.#mainThreadSeconds();
    const start = systemClock.now();
    const jobs = Promise.all(Array.from({ length: JOBS }, () => this.#job())).finally(() =>
      over.abort(),
    );
    const [names] = await Promise.all([jobs, this.#ping(over.signal), this.#view(over.signal)]);
    this.seconds.push((systemClock.now() - start) / 1000);
    this.mainSeconds.push(this.#mainThreadSeconds() - mainBefore);
    const hash = new ResultHash();
    for (const name of names) {
      const path = join(this.#cluster.dir, `${name}.out`);
      await this.#done('fs', 'get', name, path);
      hash.add(readFileSync(path));
      rmSync(path);
    }
    return hash.toString();
  }

  /** The share of its kernel calls that ran in the pool. */
  async pooledShare(): Promise<number> {
    const { kernels } = await (await this.#node.serve()).figures();
    const { calls } = present(kernels, 'the node reports its pool');
    const pooled = calls.reduce((sum, { offloaded }) => sum + offloaded, 0);
    return pooled / calls.reduce((sum, { inline }) => sum + inline, pooled);
  }

  #mainThreadSeconds(): number {
    const { pid } = this.#node;
    return Number.parseInt(readFileSync(`/proc/${pid}/task/${pid}/schedstat`, 'utf8'), 10) / 1e9;
  }

  async #job(): Promise<string> {
    const name = `job-${this.#jobs++}`;
    const path = join(this.#cluster.dir, `${name}.json`);
    const stage = { type: 'transform', run: './forward_all.py', shim: false };
    const stages = ['user', 'path'].map((field) => ({ ...stage, name: field, keyBy: [field] }));
    const sources = [{ file: 'in.csv', format: 'csv' }];
    writeFileSync(path, JSON.stringify({ name, sources, stages, sink: { file: name } }));
    await this.#done('run', path, '--quiet');
    return name;
  }

  /** Pings as a member that has left: it gets acknowledgements, but no work. */
  async #ping(over: AbortSignal): Promise<void> {
    const [host, port] = this.#node.address.split(':');
    const socket = createSocket('udp4');
    await new Promise<void>((bound) => socket.bind(0, '127.0.0.1', bound));
    const from = {
      address: `127.0.0.1:${socket.address().port}`,
      boot: '0'.repeat(32),
      incarnation: 0,
    };
    const replies = on(socket, 'message');
    let target = 0;
    for (let seq = 1; !over.aborted; seq++) {
      const news = [{ ...from, status: 'left', by: 0 } as const];
      const packet = encodePacket({
        from,
        mode: defaultMode,
        body: { kind: 'ping', seq, target },
        news,
        loads: [],
      });
      const start = systemClock.now();
      socket.send(
        sealPacket(null, { boot: from.boot, counter: seq, sentAt: 0 }, packet),
        Number(port),
        host,
      );
      for (;;) {
        const [datagram] = (await replies.next()).value;
        const reply = present(decodePacket(datagram.subarray(1)), 'the node sends packets');
        const isFirst = target === 0; // which is answered only with the node's identity
        target = keyOf(reply.from.boot);
        if (isFirst || (reply.body.kind === 'ack' && reply.body.seq === seq)) break;
      }
      this.pings.push(systemClock.now() - start);
      await sleep(systemClock, PROBE_MS);
    }
    socket.close();
  }

  async #view(over: AbortSignal): Promise<void> {
    const link = new URL(
      present(/http\S+#\S+/.exec(this.#node.stderr), 'the node prints its link')[0],
    );
    const headers = { authorization: `Bearer ${link.hash.slice(1)}` };
    while (!over.aborted) {
      const start = systemClock.now();
      const answer = await fetch(new URL('/api/view', link), { headers });
      if (!answer.ok) throw new Error(`the web UI answered with ${answer.status}`);
      await answer.text();
      this.views.push(systemClock.now() - start);
      await sleep(systemClock, 10 * PROBE_MS);
    }
  }

  async #done(...args: string[]): Promise<void> {
    const { code, stderr } = await this.#cluster.run([...args, '--cluster', this.#node.address]);
    if (code !== 0) throw new Error(`${args.join(' ')} exited with ${code}: ${stderr}`);
  }
}

function percentiles(times: readonly number[]): string {
  const sorted = times.toSorted((a, b) => a - b);
  return [0.5, 0.99, 1]
    .map((share) => sorted[Math.ceil(share * sorted.length) - 1].toFixed(1))
    .join(' / ');
}

const clusters: Cluster[] = [];
try {
  print(`${machineLine()}; ${ROUNDS} rounds of ${JOBS} jobs over ${ROWS} rows`);
  const subjects: Subject[] = [];
  for (const flags of Object.values(SETTINGS)) {
    const cluster = await Cluster.make(['--voters', '1', '--copies', '1', '--ui', ...flags]);
    clusters.push(cluster);
    await cluster.grow(1);
    const subject = new Subject(cluster);
    await subject.prepare();
    subjects.push(subject);
  }
  const hashes = new Set<string>();
  for (let round = 0; round < ROUNDS; round++) {
    for (const subject of subjects) hashes.add(await subject.round());
  }
  const rows = Object.keys(SETTINGS).map(async (name, i) => {
    const { pings, views, seconds, mainSeconds } = subjects[i];
    const pooled = `${Math.round(100 * (await subjects[i].pooledShare()))}%`;
    return [
      name,
      percentiles(pings),
      percentiles(views),
      ...[seconds, mainSeconds].map((all) => median(all).toFixed(2)),
      pooled,
    ];
  });
  printTable(
    ['', 'ping ms: p50 / p99 / max', 'web UI ms', 'jobs s', 'main thread CPU s', 'calls pooled'],
    await Promise.all(rows),
  );
  print(`result ${[...hashes].join(' ')}`);
  if (hashes.size !== 1) throw new Error('the results differ');
} finally {
  for (const cluster of clusters) await cluster.close();
}
