/**
 * Plays of deaths at named failpoints in a cluster (`failpoint-acts.ts`), each death proven by the order that it
 * took. The nodes come back with what they left, and every effect is there once.
 */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ExecutionContext } from 'ava';
import { between, present, type Random, seededRandom } from '../../src/core/index.ts';
import type { TaskView } from '../../src/leader/index.ts';
import type { Armed } from './armed.ts';
import type { Cluster, ClusterProcess } from './cluster.ts';
import { ClusterJob } from './cluster-job.ts';
import type { Act, Play } from './failpoint-acts.ts';

/** The input outlasts the last death, even on a busy machine. The job is drained then. */
const INPUT_SECONDS = 300;

export class FailpointPlays {
  readonly #cluster: Cluster;
  readonly #armed: Armed;

  /** The nodes of `cluster` die as `armed` says. */
  constructor(cluster: Cluster, armed: Armed) {
    this.#cluster = cluster;
    this.#armed = armed;
  }

  async bears(t: ExecutionContext, { seed, job: name, rate, acts }: Play): Promise<void> {
    const random = seededRandom(seed);
    const before = this.#cluster.nodes.length;
    const recoveries = acts.filter(({ phase }) => phase === 'recovery').length;
    const job = await ClusterJob.submit(this.#cluster, {
      ...{ name, seed, lines: INPUT_SECONDS * rate, rate },
      padding: name === 'transform' ? 500 : 40, // wide enough for logs to be trimmed within seconds
    });
    await job.reads(rate);
    await this.#dies(t, job, acts, random).catch(async (error: Error) => {
      throw new Error(`${error.message}; ${await job.story()}`, { cause: error });
    });
    for (const act of acts.filter(({ phase }) => phase === 'files')) {
      t.log(await (act.failpoint === 'hydfs.copy-removed' ? this.#removes(act) : this.#mends(act)));
    }
    await this.#cluster.complete();
    await this.#cluster.whole();
    t.is(
      this.#cluster.nodes.length - before,
      acts.length + recoveries,
      'one more node for each that died',
    );
  }

  /** All deaths that concern the job, and what it has written in the end. */
  async #dies(
    t: ExecutionContext,
    job: ClusterJob,
    acts: readonly Act[],
    random: Random,
  ): Promise<void> {
    for (const act of acts.filter(({ phase }) => phase === 'running' || phase === 'recovery')) {
      t.log(await this.#diesAt(job, act, random));
    }
    await this.#endsAt(
      t,
      job,
      acts.filter(({ phase }) => phase === 'end'),
    );
    t.log(await job.isExact());
  }

  /** The job is drained, and each death falls on the end that the one before has delayed. */
  async #endsAt(t: ExecutionContext, job: ClusterJob, acts: readonly Act[]): Promise<void> {
    const arm = (i: number): void => {
      if (i < acts.length) this.#armed.arm(acts[i], this.#cluster.living);
    };
    arm(0);
    await job.ask((service) => service.stop(job.title, 'drain'));
    for (const [i, { failpoint }] of acts.entries()) {
      const dead = await this.#armed.died(this.#cluster);
      arm(i + 1);
      await this.#cluster.restart(dead);
      t.log(`${dead.address} died at ${failpoint}`);
    }
  }

  /** One death while the job runs: it happens, what was there goes on elsewhere, the node is back. */
  async #diesAt(job: ClusterJob, act: Act, random: Random): Promise<string> {
    const before = await job.whenStarted();
    const isLate = between(random, 0, 2) === 1;
    const victim = act.phase === 'recovery' ? await this.#victimOf(act, before, random) : null;
    this.#armed.arm(
      act,
      victim === null ? await this.#doomed(act, before, random) : this.#cluster.living,
    );
    await victim?.kill();
    const dead = [await this.#armed.died(this.#cluster), ...(victim === null ? [] : [victim])];
    const there = before.filter(({ vm }) => dead.some(({ address }) => address === vm));
    const names = there.map(({ name }) => name);
    if (isLate) await job.movedOn(names, before);
    for (const node of dead) await this.#cluster.restart(node);
    await job.movedOn(names, before);
    await this.#cluster.complete();
    const [{ address }] = dead;
    return `${address} died at ${act.failpoint} and was back ${isLate ? 'after' : 'before'} its ${names.length} tasks had moved`;
  }

  /** Who is to die at a failpoint that a running job passes: the node of a random task, or any. */
  async #doomed(
    act: Act,
    tasks: readonly TaskView[],
    random: Random,
  ): Promise<readonly ClusterProcess[]> {
    return act.where === 'nodes'
      ? this.#cluster.living
      : [this.#anyNodeOf(passing(act, tasks), random)];
  }

  /** Who is killed so that another one begins its tasks; never the leader when that one is to die there. */
  async #victimOf(act: Act, tasks: readonly TaskView[], random: Random): Promise<ClusterProcess> {
    if (act.where !== 'leader') return this.#anyNodeOf(passing(act, tasks), random);
    const { address } = await this.#cluster.leader();
    return this.#anyNodeOf(
      tasks.filter(({ vm }) => vm !== address),
      random,
    );
  }

  #anyNodeOf(tasks: readonly TaskView[], random: Random): ClusterProcess {
    const task = present(tasks.at(between(random, 0, tasks.length)), 'a task that passes there');
    const node = this.#cluster.living.find(({ address }) => address === task.vm);
    return present(node, `${task.name} runs at a node that lives`);
  }

  /** A replica dies when it has removed its copy: the file is gone, and its name free. */
  async #removes(act: Act): Promise<string> {
    const [name, local] = await this.#stores(`removed-${act.pass}`);
    this.#armed.arm(act, this.#cluster.living);
    const removed = this.#cluster.run(['fs', 'rm', name, ...this.#at(0)]);
    const dead = await this.#armed.died(this.#cluster);
    await this.#cluster.restart(dead);
    await removed;
    await this.#cluster.complete();
    await this.#says(0, 'fs', 'rm', name).catch(() => 'it was removed in spite of the death');
    const gone = await this.#cluster.run(['fs', 'cat', name, ...this.#at(0)]);
    if (!/there is no file/.test(gone.stderr))
      throw new Error(`${name} is still there: ${gone.stderr}`);
    await this.#says(1, 'fs', 'create', name, local);
    if ((await this.#says(2, 'fs', 'cat', name)) !== readFileSync(local, 'utf8')) {
      throw new Error(`${name} is not what was stored anew`);
    }
    return `${dead.address} died at ${act.failpoint}; the name is free`;
  }

  /** The primary dies when it has fetched an intact copy for its damaged one. */
  async #mends(act: Act): Promise<string> {
    const [name, local] = await this.#stores(`damaged-${act.pass}`);
    const places = JSON.parse(await this.#says(0, 'fs', 'ls', name, '--json'));
    const primary = this.#cluster.living.find(
      ({ address }) => address === places.replicas[0].address,
    );
    damage(join(present(primary, 'the primary lives').data, 'hydfs'), readFileSync(local));
    this.#armed.arm(act, this.#cluster.living);
    const merged = this.#cluster.run(['fs', 'merge', name, ...this.#at(0)]);
    const dead = await this.#armed.died(this.#cluster);
    await this.#cluster.restart(dead);
    await merged;
    await this.#cluster.complete();
    await this.#cluster.whole();
    const text = await this.#says(1, 'fs', 'merge', name);
    if ((await this.#says(2, 'fs', 'cat', name)) !== readFileSync(local, 'utf8')) {
      throw new Error(`${name} is damaged: ${text}`);
    }
    return `${dead.address} died at ${act.failpoint}; ${text.trim()}`;
  }

  /** Stores a file of a few lines under `name`; where it is here. */
  async #stores(name: string): Promise<[string, string]> {
    const local = join(this.#cluster.dir, name);
    writeFileSync(local, Array.from({ length: 200 }, (_, i) => `${name} ${i}\n`).join(''));
    await this.#says(0, 'fs', 'create', name, local);
    return [name, local];
  }

  #at(i: number): readonly string[] {
    return ['--cluster', this.#cluster.living[i].address];
  }

  async #says(i: number, ...words: string[]): Promise<string> {
    const { code, stdout, stderr } = await this.#cluster.run([...words, ...this.#at(i)]);
    if (code !== 0) throw new Error(`${words.join(' ')} ended with ${code}: ${stderr}`);
    return stdout;
  }
}

/** The tasks that pass what is passed at `where`. */
function passing({ where }: Act, tasks: readonly TaskView[]): readonly TaskView[] {
  const last = Math.max(...tasks.map(({ stage }) => stage));
  return tasks.filter(({ stage }) => {
    if (where === 'source') return stage === 0;
    if (where === 'sink') return stage === last;
    if (where === 'logging') return stage === 1;
    return where === 'stages' ? stage > 0 : true;
  });
}

/** Turns a bit of the file below `dir` that holds `bytes`. */
function damage(dir: string, bytes: Buffer): void {
  for (const [path, held] of filesBelow(dir)) {
    const start = held.indexOf(bytes);
    if (start < 0) continue;
    held[start] ^= 1;
    return writeFileSync(path, held, { flag: 'r+' });
  }
  throw new Error(`nothing below ${dir} holds the file`);
}

/** Each file with its contents. The node is running, so it may remove a file or folder at any moment. */
function* filesBelow(dir: string): Generator<readonly [path: string, contents: Buffer]> {
  for (const entry of unlessRemoved(() => readdirSync(dir, { withFileTypes: true })) ?? []) {
    const path = join(dir, entry.name);
    if (entry.isDirectory()) yield* filesBelow(path);
    const contents = entry.isFile() ? unlessRemoved(() => readFileSync(path)) : null;
    if (contents !== null) yield [path, contents];
  }
}

function unlessRemoved<T>(read: () => T): T | null {
  try {
    return read();
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return null;
    throw error;
  }
}
