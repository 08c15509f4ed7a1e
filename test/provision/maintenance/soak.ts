/**
 * `npm run soak -- maintenance`: node soak.ts OLD NEW OPERATIONS SEED
 *
 * The executable OLD starts a cluster and four jobs over SSH. The first operation is the rolling upgrade to NEW,
 * after which a savepoint gives one job several readers and deliveries. The other operations are random. After each
 * one, results are exact and each stage is spread evenly. Only a wiped disk may reduce the copies of a file. A signal
 * ends the soak after the current operation, with the final checks. On a busy machine, set DEAD_AFTER to the upgraded
 * nodes' `--dead-after`.
 */
import { cpSync, existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { between, seededRandom, sleep, systemClock } from '../../../src/core/index.ts';
import { Broker, freePorts } from '../../connectors/kafka/servers.ts';
import { PostgresServer } from '../../connectors/postgres/server.ts';
import { checkCopies, storeKeptFiles } from './copies.ts';
import { Hosts } from './hosts.ts';
import { OPERATIONS, WIPED_DISK } from './operations.ts';
import { poll } from './poll.ts';
import { Workload } from './workload.ts';

const [old, current, operations, seed] = process.argv.slice(2);
const PATIENCE = process.env.DEAD_AFTER ? [`--dead-after=${process.env.DEAD_AFTER}`] : [];
const COPIES = 3;
const SAMPLE_MS = 50;
const CHANGE_MS = 2000;

// The nodes are detached, so they would outlive a soak that simply exited.
const interrupted = new AbortController();
for (const name of ['SIGINT', 'SIGTERM']) process.once(name, () => interrupted.abort(name));

async function untilReplicated(hosts: Hosts) {
  const isWhole = async () => {
    const { health, stores } = await hosts.json('points');
    if (health.complete < 1024) return false;
    const { voters } = await hosts.json('voters');
    const primaries = stores.filter(({ address, primary }) => address !== null && primary > 0);
    const hasAllVoters = voters.length === (hosts.members.length < 5 ? 3 : 5);
    return primaries.length === hosts.members.length && hasAllVoters;
  };
  await poll('all replicas and voters', isWhole);
}

function untilSpread(hosts: Hosts) {
  const spread = async () => {
    const tasks = await hosts.json('tasks');
    const countsOf = (some: typeof tasks): number[] =>
      hosts.members.map((host) => some.filter(({ vm }) => vm === hosts.address(host)).length);
    const isEven = (counts: number[]): boolean => Math.max(...counts) - Math.min(...counts) <= 1;
    const counts = countsOf(tasks);
    const stages = Map.groupBy(tasks, ({ job, stage }) => `${job} ${stage}`);
    const areStagesSpread = [...stages.values()].map(countsOf).every(isEven);
    const areNodesUsed = !counts.includes(0) || isEven(counts);
    const areRunning = tasks.every(({ state }) => state === 'running');
    return areRunning && areStagesSpread && areNodesUsed && counts;
  };
  return poll('evenly spread tasks', spread);
}

/** Runs `step` again and again until `signal` aborts. */
async function repeat(pauseMs: number, signal: AbortSignal, step: () => unknown) {
  while (!signal.aborted) {
    await step();
    await sleep(systemClock, pauseMs, signal);
  }
}

async function perform(
  hosts: Hosts,
  workload: Workload,
  name: string,
  operation: () => Promise<void>,
) {
  const times: string[] = [];
  const timed = async <T>(phase: string, work: () => Promise<T>) => {
    const startedAt = systemClock.now();
    const result = await work();
    times.push(`${phase} ${((systemClock.now() - startedAt) / 1000).toFixed(1)} s`);
    return result;
  };
  const over = new AbortController();
  const least = name === WIPED_DISK ? COPIES - 1 : COPIES;
  const settled = async () => {
    await workload.addInput();
    await workload.addBacklog();
    await timed('operation', operation);
    await timed('members', () => hosts.untilJoined());
    await timed('replicas', () => untilReplicated(hosts));
    return timed('spread', () => untilSpread(hosts));
  };
  const [counts] = await Promise.all(
    [
      settled(),
      repeat(SAMPLE_MS, over.signal, () => checkCopies(hosts, least)),
      repeat(CHANGE_MS, over.signal, () => workload.changeServers()),
    ].map((part) => part.finally(() => over.abort())),
  );
  checkCopies(hosts, COPIES);
  await timed('results', async () => {
    await workload.checkFiles();
    await workload.checkView();
    await workload.topicJob.check();
  });
  console.log(`    ${times.join(', ')}; tasks ${counts.join(' ')}`);
}

async function soak(hosts: Hosts, workload: Workload) {
  await hosts.up();
  await untilReplicated(hosts);
  await storeKeptFiles(hosts);
  await workload.start();
  console.log('1 rolling upgrade');
  await perform(hosts, workload, 'upgrade', () => hosts.upgrade(current, PATIENCE));
  await workload.topicJob.replan();
  const random = seededRandom(Number(seed));
  const deck: string[] = [];
  for (let number = 2; number <= Number(operations); number++) {
    if (interrupted.signal.aborted) break;
    // Drawing without replacement lets a short soak cover every kind.
    if (deck.length === 0) deck.push(...Object.keys(OPERATIONS));
    const [name] = deck.splice(between(random, 0, deck.length), 1);
    const host = hosts.members[between(random, 0, hosts.members.length)];
    console.log(`${number} ${name}, vm${host + 1}, at ${new Date().toISOString()}`);
    await perform(hosts, workload, name, () => OPERATIONS[name](hosts, host, workload));
  }
  console.log(await workload.finish());
  interrupted.signal.throwIfAborted();
}

async function keepEvidence(hosts: Hosts) {
  const folder = mkdtempSync(join(tmpdir(), 'rainstorm-maintenance-'));
  for (const host of hosts.all) {
    const log = join(hosts.place.dir(host), 'node.log');
    if (existsSync(log)) cpSync(log, join(folder, `vm${host + 1}.log`));
    const logs = join(hosts.data(host), 'logs');
    if (existsSync(logs)) cpSync(logs, join(folder, `vm${host + 1}`), { recursive: true });
  }
  const reports = ['members', 'voters', 'points', 'jobs', 'tasks'].map(async (name) =>
    writeFileSync(join(folder, name), await hosts.ask(name).catch(String)),
  );
  await Promise.all(reports);
  console.log(`the logs and the state of the cluster are in ${folder}`);
}

const teardowns: (() => unknown)[] = [];
try {
  const server = new PostgresServer();
  teardowns.unshift(() => server.remove());
  await server.start();
  const [port] = await freePorts(1);
  const broker = new Broker(mkdtempSync(join(tmpdir(), 'rainstorm-kafka-')), port);
  teardowns.unshift(async () => {
    await broker.kill();
    rmSync(broker.dir, { recursive: true });
  });
  await broker.start();
  // The helpers use nothing else of a test's context.
  const hosts = await Hosts.make({ teardown: (step) => teardowns.unshift(step) }, old);
  await soak(hosts, new Workload(hosts, server, broker)).catch(async (error) => {
    console.log(error);
    await keepEvidence(hosts);
    process.exitCode = 1;
  });
} finally {
  for (const step of teardowns) await step();
}
