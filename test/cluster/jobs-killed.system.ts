/**
 * Jobs on several real nodes, submitted and asked about anywhere, whose operators and nodes are killed or
 * stopped. The faults fall on one job: each test proves that its fault happened and that the job went on,
 * and the last one drains the job, so that no fault comes late on a busy machine, and proves that every
 * effect is there once.
 *
 * Then nodes die at named failpoints, in another job: here, mainly those that only a cluster passes.
 *
 * `npm run soak -- cluster` sets RAINSTORM_SOAK_CUTS=1: more nodes are killed, and operators of each stage twice; and
 * RAINSTORM_SOAK_FAILPOINTS=SEED: all failpoints, in jobs of every shape.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { present } from '../../src/core/index.ts';
import type { TaskView } from '../../src/leader/index.ts';
import { command } from '../cli/helpers.ts';
import { smallLimits } from '../crash/patches/limits.ts';
import { allFailpoints } from '../helpers/failpoints.ts';
import { until } from '../helpers/poll.ts';
import { identify, isAlive } from '../helpers/process-tree.ts';
import { projectRoot } from '../helpers/processes.ts';
import { Armed } from './armed.ts';
import { Cluster, type ClusterProcess, LONG_MS } from './cluster.ts';
import { ClusterJob } from './cluster-job.ts';
import {
  clusterFailpoints,
  failpointsAlone,
  inWords,
  playsOf,
  shortPlay,
} from './failpoint-acts.ts';
import { FailpointPlays } from './failpoint-plays.ts';

const LONG = process.env.RAINSTORM_SOAK_CUTS === '1';
/** All of five vote: two may be dead at a time. */
const NODES = LONG ? 6 : 5;
/** On a busy machine. */
const TEST_MS = 600_000;

/** Lines a second. Each is a batch of its own, which every stage logs and replicates. */
const RATE = LONG ? 400 : 5;

/** A job of this size lasts for ten minutes unless it is drained. */
const LASTING = { lines: 600 * RATE, rate: RATE, padding: 5 };

const SEED = Number(process.env.RAINSTORM_SOAK_FAILPOINTS ?? 0);
const plays = SEED > 0 ? playsOf(SEED) : [shortPlay(1)];

const armed = new Armed();
let cluster: Cluster;
let lasting: Promise<ClusterJob> | null = null;

test.before(async () => {
  const patches = SEED > 0 ? smallLimits : []; // some failpoints are passed soon only with them
  const flags = ['--replace-after', '3s', '--voters', '5'];
  cluster = await Cluster.make([...flags, '--keep-placement'], null, { env: armed.env, patches });
  await cluster.grow(NODES);
  await cluster.voters(5);
  await cluster.whole();
});
test.after.always(async () => {
  await cluster?.close();
  armed.close();
});

/** Nodes in the place of those that ended, with new directories at the same addresses. */
async function refill(): Promise<void> {
  for (let place = 1; place <= NODES; place++) {
    const address = cluster.addressOf(place);
    if (cluster.living.some((node) => node.address === address)) continue;
    await cluster.start({ place, join: cluster.living.map((node) => node.address) }).listening();
  }
  await cluster.complete();
  await cluster.voters(5);
  await cluster.whole();
}

/** The job that bears all faults. */
function lastingJob(): Promise<ClusterJob> {
  lasting ??= ClusterJob.submit(cluster, { name: 'count', seed: 101, tasks: 2, ...LASTING });
  return lasting;
}

function nodeOf(task: TaskView | undefined): ClusterProcess {
  const found = cluster.living.find(({ address }) => address === task?.vm);
  return present(found, `${task?.name} runs at a node that lives`);
}

function tasksAt(tasks: readonly TaskView[], { address }: ClusterProcess): string[] {
  return tasks.filter(({ vm }) => vm === address).map(({ name }) => name);
}

/** Which nodes die next, of a job with `tasks`. */
type Death = (tasks: readonly TaskView[], leader: ClusterProcess) => readonly ClusterProcess[];

function hostOf(tasks: readonly TaskView[], stage: number): ClusterProcess {
  return nodeOf(tasks.find((task) => task.stage === stage));
}

/** `first`, and a node with tasks: that of the last stage when it is another one. */
function withWorker(first: ClusterProcess, tasks: readonly TaskView[]): readonly ClusterProcess[] {
  const others = [3, 2, 1, 0].map((stage) => hostOf(tasks, stage));
  const worker = others.find((node) => node !== first);
  return [first, present(worker, 'a worker')];
}

const anyNode = (place: number): Death => {
  return () => cluster.living.filter(({ address }) => address === cluster.addressOf(place));
};

const deaths: readonly Death[] = [
  ...(LONG ? Array.from({ length: NODES }, (_, i) => anyNode(i + 1)) : []),
  ...(LONG ? [(tasks: readonly TaskView[]) => withWorker(hostOf(tasks, 0), tasks)] : []),
  ...(LONG ? [(_: readonly TaskView[], leader: ClusterProcess) => [leader]] : []),
  (tasks, leader) => withWorker(leader, tasks),
];

test.serial('a job that reads its input to the end finishes, and is exact', async (t) => {
  const options = { name: 'count', seed: 102, lines: 3000, rate: 0, tasks: 2 } as const;
  const job = await ClusterJob.submit(cluster, options, cluster.living[1]);
  t.log(await job.isExact());
  t.is((await job.view()).state, 'finished');
  t.regex(await job.log(), /was submitted".* finished"/s);
});

test.serial('an update uploads the edited script, and its tasks keep their state', async (t) => {
  const run = (...words: string[]) =>
    command(cluster.dir, [...words, '--cluster', cluster.living[0].address]);
  const done = async (...words: string[]): Promise<string> => {
    const { code, stdout, stderr } = await run(...words);
    if (code !== 0) throw new Error(`${words.join(' ')}: ${stderr}`);
    return stdout;
  };
  const edit = (name: string, step: number, options = ''): void =>
    writeFileSync(
      join(cluster.dir, 'words.py'),
      `import rainstorm\ns = rainstorm.jsonl()\n@s.aggregate(key='key', emit='each'${options})\n` +
        `def ${name}(word, n=0):\n    return n + ${step}\ns.run()\n`,
    );
  const whenWritten = (lines: number): Promise<unknown> => {
    const isWritten = async (): Promise<boolean> => {
      const tasks: TaskView[] = JSON.parse(await done('tasks', 'words', '--json'));
      return tasks.at(-1)?.counts.out === lines;
    };
    return until(isWritten, { what: `${lines} results`, deadlineMs: LONG_MS });
  };

  writeFileSync(join(cluster.dir, 'words.txt'), '{"key": "a"}\n{"key": "b"}\n');
  await done('fs', 'create', 'words.txt', 'words.txt');
  edit('count', 1);
  await done('run', 'words.py', 'words.txt', '--follow', '--to', 'words.jsonl', '--detach');
  await whenWritten(2);
  edit('tally', 10);
  t.regex((await run('update', 'words')).stderr, /add was='count'/);
  edit('tally', 10, ", was='count'");
  t.regex(await done('update', 'words'), /is running revision 2/);
  await done('fs', 'append', 'words.txt', 'words.txt');
  await whenWritten(4);
  await done('stop', 'words');
  await done('attach', 'words', '--quiet');
  const lines = (await done('fs', 'cat', 'words.jsonl')).trimEnd().split('\n');
  t.deepEqual(
    lines.sort().map((line) => JSON.parse(line)),
    ['a', 'b'].flatMap((key) => [
      { key, count: 1 },
      { key, tally: 11 },
    ]),
  );
});

test.serial('a job runs on all nodes, and each of them reports the same tasks', async (t) => {
  const job = await lastingJob();
  await job.reads(RATE);
  const tasks = await job.whenStarted();
  t.is(new Set(tasks.map(({ vm }) => vm)).size, NODES, 'tasks on each node');
  for (const node of cluster.living) {
    const seen = await job.at([node]).tasks();
    t.deepEqual(
      seen.map(({ name, vm, epoch }) => [name, vm, epoch]),
      tasks.map(({ name, vm, epoch }) => [name, vm, epoch]),
    );
  }
});

test.serial(
  'operators of each stage are killed by vm and pid at any node, and replaced in place',
  async (t) => {
    const job = await lastingJob();
    let asked = 0;
    for (const stage of LONG ? [1, 2, 3, 1, 2, 3] : [1, 2, 3]) {
      const task = present(
        (await job.whenStarted()).find((each) => each.stage === stage),
        `a task of stage ${stage}`,
      );
      const { vm, pids } = await job.untilTask(task.name, ({ pids }) => pids.length > 0);
      const process = present(identify(pids[0]), 'it lives');
      const node = cluster.living[asked % NODES];
      await job.at([node]).ask((service) => service.killTask(vm ?? '', pids[0]));
      asked += 1;
      await job.untilTask(task.name, (now) => now.pids.length > 0 && !now.pids.includes(pids[0]));
      t.false(isAlive(process));
      t.is((await job.untilTask(task.name, () => true)).epoch, task.epoch, 'in place');
    }
    const { events } = await job.view();
    t.true(events.some(({ kind }) => kind === 'operator-restarted'));
  },
);

test.serial(
  'two nodes are killed at once, the leader among them, and their tasks go on elsewhere',
  async (t) => {
    t.timeout(TEST_MS);
    const job = await lastingJob();
    const { job: id } = await job.view();
    let moved = 0;
    for (const choose of deaths) {
      const tasks = await job.readsMore(RATE);
      const leader = await cluster.leader();
      const gone = choose(tasks, leader);
      const there = gone.flatMap((node) => tasksAt(tasks, node));
      moved += there.length;
      for (const node of gone) node.signal('SIGKILL');
      await Promise.all(gone.map(({ ended }) => ended));
      if (gone.includes(leader)) t.not(await cluster.leader(), leader);
      await job.movedOn(there, tasks);
      await refill();
    }
    t.true(moved >= deaths.length, 'the nodes had tasks');
    t.log(`${moved} tasks moved`);
    t.is((await job.view()).job, id, 'it was not submitted again');
  },
);

test.serial('a node that was stopped until others did its work changes nothing', async (t) => {
  const job = await lastingJob();
  const tasks = await job.readsMore(RATE);
  const leader = await cluster.leader();
  const zombie = present(
    cluster.living.find((node) => node !== leader && tasksAt(tasks, node).length > 0),
    'a worker with tasks',
  );
  const there = tasksAt(tasks, zombie);
  const pids = tasks.filter(({ vm }) => vm === zombie.address).flatMap((task) => task.pids);
  const processes = pids.map((pid) => present(identify(pid), 'it lives'));
  const output = await job.writes(1);
  zombie.signal('SIGSTOP');
  const others = cluster.living.filter((node) => node !== zombie);
  try {
    await job.at(others).movedOn(there, tasks);
    await job.at(others).writes(output + 2 * RATE * 'k1: 1\n'.length);
  } finally {
    zombie.signal('SIGCONT');
  }
  await until(() => processes.every((process) => !isAlive(process)), {
    what: 'the end of the old operators',
    deadlineMs: LONG_MS,
  });
  t.true(there.length > 0);
  t.log(`${there.length} tasks moved`);
  await refill();
});

test.serial('every effect is there once after all these faults', async (t) => {
  const job = await lastingJob();
  await job.readsMore(RATE);
  t.log(await job.drainsExactly());
  t.regex(await job.log(), /was submitted".* was stopped"/s);
});

for (const play of plays) {
  test.serial(
    `seed ${play.seed}, ${play.job}: exact although nodes die at ${inWords(play)}`,
    (t) => {
      t.timeout(TEST_MS);
      return new FailpointPlays(cluster, armed).bears(t, play);
    },
  );
}

test('every failpoint is one of a cluster or one of a node alone, and all seeds go through those of a cluster', (t) => {
  const all = allFailpoints(projectRoot).map(({ name }) => name);
  t.deepEqual([...clusterFailpoints, ...failpointsAlone].sort(), all.sort());
  for (const seed of [1, 2, 3]) {
    const passed = playsOf(seed).flatMap(({ acts }) => acts.map(({ failpoint }) => failpoint));
    t.deepEqual(passed.sort(), [...clusterFailpoints].sort());
  }
});
