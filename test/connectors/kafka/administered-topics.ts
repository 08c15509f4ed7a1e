/**
 * A followed query and a scheduled load read the topics of one pattern, while an administrator changes them and runs
 * fail. No group may ever be ahead of its table, and in the end every message is accounted for (`message-ledger.ts`).
 */
import { deepStrictEqual, ok, strictEqual } from 'node:assert';
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Random } from '../../../src/core/index.ts';
import type { Program } from '../../crash/program.ts';
import { until } from '../../helpers/poll.ts';
import { sqlite } from '../sqlite/python-client.ts';
import type { Brokers } from './brokers.ts';
import { account, type Message } from './message-ledger.ts';

const NAMES = ['events-a', 'events-b', 'events-c'];
const CHANGES = ['address', 'partitions', 'retention', 'recreate', 'delete', 'group'] as const;
/** An empty one lets the load run to its end. */
const LOAD_KILLS = [
  '',
  '',
  'source.logged-not-sent',
  'delivery.before-append',
  'delivery.appended-not-logged',
  'leader.finished-not-recorded',
  'acknowledge.before-send',
];
const BUCKETS = 7;
const WAIT = { deadlineMs: 600_000 };

type Consumer = 'followed' | 'load';

interface Run {
  readonly child: ChildProcess;
  readonly ended: Promise<{ readonly code: number | null; readonly output: string }>;
  output(): string;
}

interface Options {
  readonly brokers: Brokers;
  readonly program: Program;
  readonly random: Random;
}

export class AdministeredTopics {
  readonly #options: Options;
  readonly #sent: Message[] = [];
  readonly #topics = new Map<string, { partitions: number; incarnation: number }>();
  /** By consumer and round, all that its runs have printed. */
  readonly #printed: Record<Consumer, string[]> = { followed: [], load: [] };
  #incarnations = 0;
  #addresses = 0;
  #round = 0;
  #changes: (typeof CHANGES)[number][] = [];
  #follower: Run | null = null;

  constructor(options: Options) {
    this.#options = options;
  }

  /** Returns a summary. @throws AssertionError */
  async run(rounds: number, log: (line: string) => void): Promise<string> {
    try {
      for (const name of NAMES) await this.#create(name);
      this.#writeJobs();
      await this.#produce({ mayPoison: false });
      await this.#catchUp();
      for (this.#round = 1; this.#round <= rounds; this.#round++)
        log(`round ${this.#round}: ${(await this.#playRound()).join(', ')}`);
      await this.#produce({ mayPoison: false });
      await this.#catchUp();
      await this.#endFollower('SIGTERM');
      return await this.#summary();
    } finally {
      this.#follower?.child.kill('SIGKILL');
    }
  }

  async #playRound(): Promise<string[]> {
    // Every change is made once before any is repeated.
    if (this.#changes.length === 0) this.#changes = [...CHANGES];
    const [change] = this.#changes.splice(this.#below(this.#changes.length), 1);
    const signal = this.#pick(['SIGKILL', 'SIGTERM', null] as const);
    const end = change === 'address' ? (signal ?? 'SIGKILL') : signal;
    if (end !== null) await this.#endFollower(end);
    await this.#produce({ mayPoison: true });
    const changed = await this.#change(change);
    await this.#produce({ mayPoison: true });
    this.#follower ??= this.#start('followed', ['run', 'followed.sql', '--follow']);
    const kill = this.#pick(LOAD_KILLS);
    const outcome = await this.#load(kill);
    await this.#checkGroup('load');
    await this.#checkGroup('followed');
    if (this.#below(2) === 0) await this.#untilFollowed();
    return [changed, `the query got ${end ?? 'no signal'}`, `the load ${outcome}`];
  }

  async #change(change: (typeof CHANGES)[number]): Promise<string> {
    const { client } = this.#options.brokers;
    const [name, topic] = this.#pick([...this.#topics]);
    switch (change) {
      case 'address':
        this.#addresses += 1;
        return `the brokers are ${this.#writeJobs()}`;
      case 'partitions':
        topic.partitions += 1;
        await client.call('grow', name, topic.partitions);
        return `${name} has ${topic.partitions} partitions`;
      case 'retention': {
        const messages = await client.consume(name);
        const { partition, offset } = this.#pick(messages);
        this.#markDeleted(messages.filter((m) => m.partition === partition && m.offset <= offset));
        await client.call('truncate', name, partition, offset + 1);
        return `${name}/${partition} has lost its messages up to ${offset}`;
      }
      case 'recreate':
        await this.#delete(name);
        await this.#create(name);
        return `${name} was created again`;
      case 'delete': {
        const missing = NAMES.find((each) => !this.#topics.has(each));
        await this.#delete(name);
        if (missing !== undefined) await this.#create(missing);
        return `${name} was deleted`;
      }
      case 'group':
        return this.#deleteGroup();
    }
  }

  async #deleteGroup(): Promise<string> {
    try {
      await this.#options.brokers.client.call('delete_group', 'load');
      return 'the group of the load was deleted';
    } catch (error) {
      // No run has committed since the last deletion.
      if (!String(error).includes('GROUP_ID_NOT_FOUND')) throw error;
      return 'the group of the load stayed deleted';
    }
  }

  async #create(name: string): Promise<void> {
    const partitions = 1 + this.#below(3);
    await this.#options.brokers.client.create(name, partitions);
    this.#topics.set(name, { partitions, incarnation: this.#incarnations++ });
  }

  async #delete(name: string): Promise<void> {
    const { client } = this.#options.brokers;
    this.#markDeleted(await client.consume(name));
    await client.call('delete', name);
    this.#topics.delete(name);
  }

  #markDeleted(messages: readonly { readonly value: string | null }[]): void {
    for (const { value } of messages) this.#sent[idOf(value)].deletedIn = this.#round;
  }

  async #produce({ mayPoison }: { readonly mayPoison: boolean }): Promise<void> {
    for (const [topic, { partitions, incarnation }] of this.#topics) {
      const messages = Array.from({ length: 5 + this.#below(20) }, () => {
        const id = this.#sent.length;
        const isPoison = mayPoison && this.#below(300) === 0;
        this.#sent.push({ id, isPoison, topic, incarnation, deletedIn: null });
        const value = isPoison ? `poison-${id}` : JSON.stringify({ id });
        return { value, partition: this.#below(partitions) };
      });
      await this.#options.brokers.client.produce(topic, messages);
    }
  }

  /** Returns the brokers in their URLs. */
  #writeJobs(): string {
    const { dir, all } = this.#options.brokers;
    const [byNumber, byName] = [all[0].address, `localhost:${all[0].port}`];
    const hosts = [byNumber, `${byName},${byNumber}`, byName][this.#addresses % 3];
    const url = `kafka://${hosts}/events-*`;
    writeFileSync(
      join(dir, 'followed.sql'),
      `CREATE VIEW events AS FROM '${url}?onGap=skip&group=followed';
       COPY (SELECT id FROM events) TO 'sqlite:followed.db/ids';
       COPY (SELECT id % ${BUCKETS} AS bucket, sum(id)::BIGINT AS total FROM events GROUP BY 1) TO 'sqlite:followed.db/totals';`,
    );
    const load = {
      name: 'load',
      sources: [{ url, start: 'group', group: 'load', onGap: 'skip' }],
      stages: [{ name: 'same', type: 'transform', run: 'identity' }],
      sink: { url: 'sqlite:load.db/ids', format: 'value', again: 'append' },
    };
    writeFileSync(join(dir, 'load.yaml'), JSON.stringify(load));
    return hosts;
  }

  /** Runs the scheduled command once, and says how it ended. A poison message fails it. */
  async #load(failpoint: string): Promise<string> {
    const env = { RAINSTORM_FAILPOINT: failpoint && `${failpoint}:1` };
    // The ledger accounts for the dead letters of earlier runs.
    const words = ['run', 'load.yaml', '--strict', '--max-dead-letters=1000000'];
    const { code, output } = await this.#start('load', words, env).ended;
    if (code === null) return `was killed at ${failpoint}`;
    if (code === 0) return output.includes(') starts') ? 'succeeded' : 'completed an earlier run';
    ok(output.includes('the job is strict'), output);
    return 'failed';
  }

  /** Lets both consumers take all messages, after which no group has lag. */
  async #catchUp(): Promise<void> {
    this.#follower ??= this.#start('followed', ['run', 'followed.sql', '--follow']);
    for (let runs = 1; (await this.#load('')) !== 'succeeded'; runs++)
      ok(runs < 3, 'the load keeps failing');
    ok(await this.#hasNoLag('load'), 'the load has ended well, but its group has lag');
    await this.#untilFollowed();
  }

  async #untilFollowed(): Promise<void> {
    const hasCaughtUp = (): Promise<boolean> => {
      strictEqual(this.#follower?.child.exitCode, null, this.#follower?.output());
      return this.#hasNoLag('followed');
    };
    await until(hasCaughtUp, { what: 'the group of the query', ...WAIT });
    await this.#checkGroup('followed');
  }

  async #endFollower(signal: NodeJS.Signals): Promise<void> {
    const follower = this.#follower;
    if (follower === null) return;
    strictEqual(follower.child.exitCode, null, follower.output());
    follower.child.kill(signal);
    await follower.ended;
    this.#follower = null;
  }

  async #hasNoLag(group: Consumer): Promise<boolean> {
    for (const topic of this.#topics.keys()) {
      const lags = await this.#options.brokers.client.call<unknown[]>('lag', topic, group);
      if (lags.some((lag) => lag !== 0)) return false;
    }
    return true;
  }

  /** The table has every message before the group's offsets, which are read first. */
  async #checkGroup(group: Consumer): Promise<void> {
    const { client } = this.#options.brokers;
    const passed: number[] = [];
    for (const topic of this.#topics.keys()) {
      const offsets = await client.call<(number | null)[]>('offsets', topic, group);
      for (const { value, partition, offset } of await client.consume(topic))
        if (offset < (offsets[partition] ?? 0)) passed.push(idOf(value));
    }
    const rows = new Set(await this.#rows(group));
    const early = passed.filter((id) => !rows.has(id) && !this.#sent[id].isPoison);
    deepStrictEqual(early, [], `the group ${group} is ahead of its table`);
  }

  async #rows(consumer: Consumer): Promise<number[]> {
    const database = join(this.#options.brokers.dir, `${consumer}.db`);
    return existsSync(database) ? (await sqlite(database, 'SELECT id FROM ids')).map(Number) : [];
  }

  async #summary(): Promise<string> {
    const lines = [`${this.#sent.length} messages`];
    for (const name of ['followed', 'load'] as const) {
      const earlier = name === 'load' ? ['--earlier'] : [];
      const listed = await this.#start(name, ['dlq', 'show', name, '--json', ...earlier]).ended;
      const letters = (JSON.parse(listed.output) as { value: string }[]).map((l) => idOf(l.value));
      const gaps = Array.from(this.#printed[name], (text = '') =>
        text.split('\n').filter((line) => /^gap: the job has skipped a gap .* deleted/.test(line)),
      );
      lines.push(account(this.#sent, { name, rows: await this.#rows(name), letters, gaps }));
    }
    const database = join(this.#options.brokers.dir, 'followed.db');
    deepStrictEqual(
      await sqlite(database, 'SELECT bucket, total FROM totals ORDER BY 1'),
      await sqlite(database, `SELECT id % ${BUCKETS}, sum(id) FROM ids GROUP BY 1 ORDER BY 1`),
      'the query has lost its state',
    );
    return lines.join('\n');
  }

  #start(consumer: Consumer, words: readonly string[], variables = {}): Run {
    const { program, brokers } = this.#options;
    const [command, ...before] = program.command;
    const env = { ...process.env, ...program.env, ...variables };
    const args = [...before, ...words, '--data', `${consumer}-data`];
    const child = spawn(command, args, { cwd: brokers.dir, env, stdio: 'pipe' });
    child.stdin.end();
    let output = '';
    for (const stream of [child.stdout, child.stderr]) {
      stream.setEncoding('utf8').on('data', (text: string) => {
        output += text;
        this.#printed[consumer][this.#round] = (this.#printed[consumer][this.#round] ?? '') + text;
      });
    }
    const ended = once(child, 'close').then(([code]) => ({ code, output }));
    return { child, ended, output: () => output };
  }

  #below(limit: number): number {
    return this.#options.random.u32() % limit;
  }

  #pick<T>(items: readonly T[]): T {
    return items[this.#below(items.length)];
  }
}

function idOf(value: string | null): number {
  return Number(/\d+/.exec(value ?? '')?.[0]);
}
