/** The two jobs of one run of the connector soak. Each returns how many records it has sent. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { between, present, type Random, sleep, systemClock } from '../../../src/core/index.ts';
import type { JobView, TaskView } from '../../../src/leader/index.ts';
import { type Cluster, type ClusterProcess, LONG_MS } from '../../cluster/cluster.ts';
import type { Program } from '../../crash/program.ts';
import { until } from '../../helpers/poll.ts';
import type { SoakTarget } from './target.ts';

const LOCAL_RECORDS = 6000;
const LOCAL_RATE = 2000;
const LOCAL_KILLS = 4;
/** The job on the cluster is stopped long before it has read them all. */
const CLUSTER_RECORDS = 300_000;
const CLUSTER_RATE = 500;
const FAILPOINTS = ['delivery.before-append', 'delivery.appended-not-logged'];

/** Its results differ each time, so only what the engine has logged can be repeated. */
const OPERATOR = `import random, sys
while key := sys.stdin.readline():
    number = sys.stdin.readline()[7:-1]
    sys.stdout.write('forward\\n%svalue: {"id":%s,"nonce":"%x"}\\n' % (key, number, random.getrandbits(48)))
    sys.stdout.flush()
`;

export interface Scenario {
  readonly target: SoakTarget;
  readonly name: string;
  readonly random: Random;
  /** Counts a fault that was injected. */
  readonly count: (fault: string) => void;
}

function writeNumbers(path: string, count: number): void {
  writeFileSync(path, Array.from({ length: count }, (_, i) => `${i}\n`).join(''));
}

async function writeJob(dir: string, { target, name, random }: Scenario, rate: number) {
  const folder = mkdtempSync(join(dir, 'job-'));
  writeFileSync(join(folder, 'stamp.py'), OPERATOR);
  const tasks = random.u32() % 2 === 0 ? 1 : 2;
  const job = {
    ...{ name, rate, sources: [{ file: 'numbers.txt' }] },
    stages: [{ name: 'stamp', type: 'transform', run: './stamp.py', tasks }],
    sink: { url: await target.create(name) },
  };
  writeFileSync(join(folder, 'job.yaml'), JSON.stringify(job));
  return folder;
}

/** A local run that is killed at random moments, and just before and after an append. */
export async function killedRuns(scenario: Scenario, program: Program, dir: string) {
  const { target, random, count } = scenario;
  const cwd = await writeJob(dir, scenario, LOCAL_RATE);
  writeNumbers(join(cwd, 'numbers.txt'), LOCAL_RECORDS);
  const [command, ...words] = program.command;
  for (let attempt = 0; ; attempt++) {
    const kind = attempt < LOCAL_KILLS ? random.u32() % 4 : -1;
    const armed = kind in FAILPOINTS && `${FAILPOINTS[kind]}:${1 + (random.u32() % 4)}`;
    const child = spawn(command, [...words, 'run', 'job.yaml'], {
      ...{ cwd, stdio: ['ignore', 'ignore', 'pipe'], timeout: 3 * LONG_MS },
      env: { ...process.env, ...program.env, ...target.env, RAINSTORM_FAILPOINT: armed || '' },
    });
    let said = '';
    let timer: { cancel(): void } | undefined;
    child.stderr.setEncoding('utf8').on('data', (text: string) => {
      said += text;
      if (kind < FAILPOINTS.length || !/starts|resumed/.test(said)) return;
      timer ??= systemClock.timer(between(random, 100, 1200), () => child.kill('SIGKILL'));
    });
    const [code, signal] = await once(child, 'close');
    timer?.cancel();
    // A job that was killed after its end is refused, like any second run.
    if (code === 0 || (attempt > 0 && said.includes('has sent results to'))) break;
    if (signal !== 'SIGKILL') throw new Error(`the run ended with ${code ?? signal}:\n${said}`);
    count('kills');
  }
  rmSync(cwd, { recursive: true });
  return LOCAL_RECORDS;
}

export async function storeNumbers(cluster: Cluster): Promise<void> {
  const path = join(cluster.dir, 'numbers.txt');
  writeNumbers(path, CLUSTER_RECORDS);
  await ask(cluster, null, ['fs', 'create', 'numbers.txt', path]);
}

/** A job on three nodes whose delivering node is paused until it is replaced, and whose server restarts. */
export async function zombieRun(scenario: Scenario, cluster: Cluster): Promise<number> {
  const { target, name, random, count } = scenario;
  const folder = await writeJob(cluster.dir, scenario, CLUSTER_RATE);
  await ask(cluster, null, ['run', join(folder, 'job.yaml'), '--detach']);
  const zombie = async (): Promise<void> => {
    const { vm, epoch } = await delivering(cluster, { name, without: null, after: 0 });
    const node = present(
      cluster.living.find(({ address }) => address === vm),
      'a task has a node',
    );
    await sleep(systemClock, between(random, 0, 300));
    node.signal('SIGSTOP');
    try {
      await delivering(cluster, { name, without: node, after: epoch, or: target.lockedReason });
    } finally {
      node.signal('SIGCONT');
    }
    await cluster.complete();
    await cluster.whole();
    count('zombies');
  };
  const restart = async (): Promise<void> => {
    await delivering(cluster, { name, without: null, after: 0 });
    await target.restartServer(name);
    count('server restarts');
  };
  for (const fault of random.u32() % 2 === 0 ? [zombie, restart] : [restart, zombie]) await fault();
  const { state, reason, stages }: JobView = JSON.parse(
    await ask(cluster, null, ['stop', name, '--json']),
  );
  if (state !== 'stopped' && state !== 'finished')
    throw new Error(`the job is ${state}: ${reason}`);
  return stages[0].counts.in;
}

interface Wanted {
  readonly name: string;
  /** A node that cannot answer. */
  readonly without: ClusterProcess | null;
  /** An epoch that has to be over. */
  readonly after: number;
  /** A reason for waiting that will do instead of a delivery. */
  readonly or?: string | undefined;
}

/** The task that delivers, once it has delivered something new. */
async function delivering(cluster: Cluster, wanted: Wanted): Promise<TaskView> {
  const { name, without, after, or } = wanted;
  let first: TaskView | null = null;
  const look = async (): Promise<TaskView | null> => {
    const { code, stdout } = await cluster.run(['tasks', name, '--json', ...at(cluster, without)]);
    if (code !== 0) return null; // there may be no leader
    const tasks: TaskView[] = JSON.parse(stdout);
    const task = present(
      tasks.find(({ stage }) => stage === 1),
      'the job has a stage',
    );
    if (task.state === 'ended') throw new Error(await ask(cluster, without, ['jobs']));
    if (task.epoch <= after || task.state !== 'running') return null;
    if (or !== undefined && (await ask(cluster, without, ['jobs'])).includes(or)) return task;
    first ??= task;
    return task.counts.delivered > first.counts.delivered ? task : null;
  };
  return until(look, {
    what: `${name} to deliver in an epoch after ${after}`,
    deadlineMs: 2 * LONG_MS,
  });
}

function at(cluster: Cluster, without: ClusterProcess | null): string[] {
  const addresses = cluster.living.filter((node) => node !== without).map(({ address }) => address);
  return ['--cluster', addresses.join(',')];
}

async function ask(cluster: Cluster, without: ClusterProcess | null, words: readonly string[]) {
  const { code, stdout, stderr } = await cluster.run([...words, ...at(cluster, without)]);
  if (code !== 0) throw new Error(`${words.join(' ')}: ${stdout}${stderr}`);
  return stdout;
}
