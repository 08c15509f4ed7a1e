/** One job under the faults of one seed, and what it came to. */
import {
  between,
  type Logger,
  type Random,
  seededRandom,
  silentLog,
  unit,
} from '../../src/core/index.ts';
import type { FileSystem } from '../../src/hydfs/index.ts';
import { deadLettersFileName, retriesFileName } from '../../src/job/index.ts';
import { isResting } from '../../src/leader/index.ts';
import { fair } from './hydfs-network.ts';
import type { SimTime } from './hydfs-time.ts';
import { Broken } from './raft-checks.ts';
import { RangeFaults } from './range-faults.ts';
import { RetryFaults } from './retry-faults.ts';
import { type Ending, judge } from './worker-checks.ts';
import { DESTINATION, JOB, jobOf, programOf, type Wish } from './worker-jobs.ts';
import { type Plant, Site } from './worker-site.ts';
import { SimSystem } from './worker-system.ts';
import { SimUser } from './worker-user.ts';

export interface Outcome {
  readonly trace: number;
  readonly counted: Readonly<Record<string, number>>;
}

export interface ChaosOptions {
  readonly plant?: Plant;
  readonly wish?: Wish;
  /** Kernel calls take time, as in a thread pool. */
  readonly hasSlowKernels?: boolean;
  /** Faults are also aimed at the critical moments of dead-letter retries. */
  readonly hasRetryFaults?: boolean;
  readonly log?: (process: string, time: SimTime) => Logger;
  /** Of simulated time, after which a job that nothing disturbs counts as stuck. */
  readonly convergeMs?: number;
}

/** A job that nothing disturbs any more has ended by then. */
const CONVERGE_MS = 60_000;
const DRAINS = 12;

/** Lives through `seed`: every third one in a storm, the others with a single fault. @throws Broken */
export async function chaos(seed: number, options: ChaosOptions = {}): Promise<Outcome> {
  const { plant, hasSlowKernels = false, hasRetryFaults = false, log = () => silentLog } = options;
  const random = seededRandom(seed);
  const nodes = (options.wish?.isDrained ? [3, 2, 2, 3] : [0, 2, 0, 3])[seed % 4];
  const job = jobOf(random, options.wish);
  const program = (name: string) => programOf(name, user.hasMended);
  const site = new Site({
    ...{ seed: random.u32(), nodes, program, log, hasSlowKernels },
    rangeBytesMin: options.wish?.ranges && between(random, 8, 30),
    ...(plant === undefined ? {} : { plant }),
    ...(job.graph === undefined ? {} : { outputBytesMax: between(random, 50, 2000) }),
  });
  site.operators.deaths = options.wish?.deaths ?? 0;
  const hasOutages = job.writers === 'edited' || seed % 5 < 2;
  const system = job.writers && new SimSystem(site.time, seededRandom(seed), { hasOutages });
  const unregister = system?.register();
  const ranges = options.wish?.ranges && new RangeFaults(site, random, options.wish.ranges);
  const faults = hasRetryFaults ? new RetryFaults(site, random) : null;
  const user: SimUser = new SimUser(site, job, random, faults);
  user.run().catch((error: unknown) => site.time.broken(error));
  const hasEnded = (): boolean => user.done && stateOf(site) !== 'live';
  try {
    if (system !== undefined) breakLater(site, random);
    if (options.wish?.isDrained) keepDraining(site, random, DRAINS);
    if (unit(random) < 0.4) breakSoon(site, random);
    if (seed % 3 === 0) await storm(site, random, hasEnded);
    else await site.time.run(between(random, 1, 200));
    if (seed % 3 === 1) site.disk.diesAtStep = site.disk.steps + between(random, 1, 400);
    if (seed % 3 === 2) strike(site, random);
    // A mended job runs again and again, on a disk that may be slow.
    const { convergeMs = (job.isMended ? 4 : 1) * CONVERGE_MS } = options;
    if (!(await site.time.until(hasEnded, convergeMs))) throw new Broken('the job does not end');
    const counted = await look(site, job, system);
    return { trace: site.time.trace, counted: { ...counted, ...site.counted, ...ranges?.counted } };
  } finally {
    unregister?.();
    ranges?.close();
  }
}

/** Drains one node at a time, for so long that some moves complete and others are cancelled. */
function keepDraining(site: Site, random: Random, times: number): void {
  site.time.events.plan(between(random, 20, 400), () => {
    const node = times === 0 ? undefined : site.nodes.get(anyNode(site, random));
    const ids = new Set(node === undefined ? [] : [node.id]);
    site.server?.leadership.setWithdrawn(ids, ids);
    if (times > 0) keepDraining(site, random, times - 1);
  });
}

/** Some connections break while tuples are on their way. */
function breakSoon({ time, network }: Site, random: Random): void {
  time.events.plan(between(random, 100, 400), () => {
    for (let n = between(random, 1, 6); n > 0; n--) network.breakOne();
  });
}

/** Others break while a slow writer still delivers. */
function breakLater({ time, network }: Site, random: Random): void {
  for (let n = 0; n < 8; n++)
    time.events.plan(between(random, 400, 4000), () => network.breakOne());
}

/** Faults of all kinds, one upon the other, and then none. */
async function storm(site: Site, random: Random, hasEnded: () => boolean): Promise<void> {
  const end = between(random, 50, 1200);
  while (site.time.now < end && !hasEnded()) {
    strike(site, random);
    await site.time.run(between(random, 1, 120));
  }
  calm(site);
}

function stateOf({ server }: Site): string {
  const state = server?.control.state.jobs.get(JOB)?.state;
  return state !== undefined && isResting(state) ? state : 'live';
}

async function look(
  site: Site,
  job: ReturnType<typeof jobOf>,
  system?: SimSystem,
): Promise<Record<string, number>> {
  site.disk.diesAtStep = Number.POSITIVE_INFINITY; // what is looked at now is on the disk
  const { server } = site;
  const record = server?.control.state.jobs.get(JOB);
  if (server === null || record === undefined) throw new Broken('the job is forgotten');
  if (record.state !== (job.follow ? 'stopped' : 'finished')) {
    throw new Broken(`the job is ${record.state}: ${record.reason}`);
  }
  let found: Omit<Ending, 'record'> | null = null;
  const read = async (): Promise<void> => {
    const lines = system?.lines ?? (await linesOf(server.files, DESTINATION));
    const letters = await linesOf(server.files, deadLettersFileName(JOB));
    const retries = (await linesOf(server.files, retriesFileName(JOB))).map((line) =>
      JSON.parse(line),
    );
    found = { lines, letters, retries };
  };
  read().catch((error: unknown) => site.time.broken(error));
  await site.time.until(() => found !== null, CONVERGE_MS);
  const { lines, letters, retries } = found ?? { lines: [], letters: [], retries: [] };
  judge(job, { record, lines, letters, retries });
  const tables = [...record.slots.values()].reduce((sum, { version }) => sum + version - 1, 0);
  const writers = system?.writers.size ?? 0;
  return {
    writers,
    outputs: lines.length,
    letters: letters.length,
    tables,
    retries: record.retries,
  };
}

async function linesOf(files: FileSystem, name: string): Promise<string[]> {
  if (!(await files.list(name)).includes(name)) return [];
  const pieces: Uint8Array[] = [];
  for await (const piece of files.read(name)) pieces.push(piece);
  return Buffer.concat(pieces).toString().split('\n').slice(0, -1);
}

function calm(site: Site): void {
  site.network.heal();
  site.network.weather = { ...fair };
  site.lag = 0;
  site.disk.diesAtStep = Number.POSITIVE_INFINITY;
  Object.assign(site.pace, { syncMax: 2, waits: 0.02, waitMax: 2 });
  site.operators.deaths = 0;
}

type Strike = (site: Site, random: Random) => void;

const anyNode = (site: Site, random: Random): string => {
  const all = [...site.nodes.keys()];
  return all.length === 0 ? '' : all[between(random, 0, all.length)];
};

/** In the middle of whatever the disk does then: each write, sync and name is a step. */
const dieAtStep: Strike = ({ disk }, random) => {
  disk.diesAtStep = disk.steps + between(random, 1, 80);
};

const strikes: readonly (readonly [weight: number, Strike])[] = [
  [10, () => undefined],
  [6, dieAtStep],
  [1, (site) => site.cutPower()],
  [2, (site) => site.killServer()],
  [4, (site, random) => site.killNode(anyNode(site, random))],
  [4, (site, random) => site.pauseNode(anyNode(site, random))],
  [2, (site, random) => site.accuse(anyNode(site, random), between(random, 50, 800))],
  [3, (site) => site.network.breakOne()],
  [
    2,
    (site, random) => {
      site.network.weather = { delayMin: 0, delayMax: between(random, 1, 60), lag: 0.05 };
    },
  ],
  [
    2,
    (site, random) => {
      site.lag = between(random, 0, 200);
    },
  ],
  [
    2,
    (site, random) => {
      site.pace.syncMax = between(random, 1, 80);
    },
  ],
  [
    2,
    (site, random) => {
      site.operators.deaths = between(random, 0, 4) / 10;
    },
  ],
  [1, (site) => void site.changeLeader().catch(() => undefined)],
];

const WEIGHT = strikes.reduce((sum, [weight]) => sum + weight, 0);

function strike(site: Site, random: Random): void {
  if (!site.up) return;
  let roll = between(random, 0, WEIGHT);
  for (const [weight, strikes_] of strikes) {
    if (roll < weight) return strikes_(site, random);
    roll -= weight;
  }
}
