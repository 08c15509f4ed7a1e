/**
 * A Python job with an interval join, timers and two sinks stays exact while the engine or its Python
 * processes are killed and its keyed stages are rescaled, at random. Every other engine has so little
 * memory that all state spills. `npm run soak -- graph` runs 30 longer series.
 */
import { appendFileSync, existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { type Random, seededRandom, sleep, systemClock, unit } from '../../src/core/index.ts';
import { command } from '../cli/helpers.ts';
import { linesOf, range } from '../e2e/helpers/place.ts';
import { until } from '../helpers/poll.ts';
import { descendantsOf, identify, signal } from '../helpers/process-tree.ts';
import { type Running, startRainstorm } from '../helpers/processes.ts';
import { tmpDir } from '../helpers/tmp-dir.ts';

const { RAINSTORM_SOAK_RUNS: runs, RAINSTORM_SOAK_SEED: first = 1 } = process.env;
/** Each round has every kind of fault once. */
const ROUNDS = runs === undefined ? 1 : 2;
const FAULTS = ['rescale', 'kill Python', 'kill the engine while rescaling'] as const;
const ORDERS_PER_FAULT = 600;
const USERS = 25;
const TASKS_MAX = 3;
const START = 1_800_000_000;

const script = `import rainstorm

orders = rainstorm.jsonl('orders.jsonl', follow=True).timed('at', late='10s')
payments = rainstorm.jsonl('payments.jsonl', follow=True).timed('at', late='10s')

@orders.join(payments, key='id', other_key='order', after='60s')
def checked(order, payment=None):
    return {'id': order['id'], 'user': order['user'], 'paid': payment is not None}

orders.to('checked.jsonl')

@orders.filter
def paid(order):
    return order['paid']

def quiet(timer, ids):
    yield {'user': timer.key, 'ids': ids, 'at': timer.at}
    return []

@orders.process(key='user', on_timer=quiet)
def sprees(order, ids=[]):
    yield rainstorm.timer('100s')
    ids.append(order['id'])
    return ids

orders.to('sprees.jsonl')
rainstorm.run()
`;

interface Order {
  readonly id: number;
  readonly user: number;
  readonly at: number;
  /** A third of the payments come too late to match. */
  readonly paidAt: number;
}

const below = (random: Random, limit: number): number => Math.floor(unit(random) * limit);

/** The lines of both sinks, sorted. */
function oracle(orders: readonly Order[]): string[][] {
  const isPaid = ({ at, paidAt }: Order): boolean => paidAt - at <= 60;
  const checked = orders.map((order) => ({ id: order.id, user: order.user, paid: isPaid(order) }));
  const paid = orders.filter(isPaid).sort((a, b) => a.paidAt - b.paidAt);
  const sprees: object[] = [];
  for (const [user, own] of Map.groupBy(paid, (order) => order.user)) {
    let ids: number[] = [];
    for (const [i, { id, paidAt }] of own.entries()) {
      ids.push(id);
      if (i + 1 < own.length && own[i + 1].paidAt <= paidAt + 100) continue;
      const at = new Date((paidAt + 100) * 1000).toISOString().replace('.000', '');
      sprees.push({ user, ids, at });
      ids = [];
    }
  }
  return [checked, sprees].map((rows) => rows.map((row) => JSON.stringify(row)).sort());
}

/** Orders two seconds apart, each with a payment at a time of its own. */
function makeOrders(random: Random, count: number): Order[] {
  const taken = new Set<number>();
  return range(0, count).map((id) => {
    let paidAt = START + 2 * id + below(random, 90);
    while (taken.has(paidAt)) paidAt += 1;
    taken.add(paidAt);
    return { id, user: below(random, USERS), at: START + 2 * id, paidAt };
  });
}

/** The lines of both sources in arrival order, up to 8 seconds out of time order. */
function arrivals(random: Random, orders: readonly Order[]): { file: string; line: string }[] {
  return orders
    .flatMap(({ id, user, at, paidAt }) => [
      { file: 'orders.jsonl', record: { id, user, at } },
      { file: 'payments.jsonl', record: { order: id, at: paidAt } },
    ])
    .map((event) => ({ ...event, arrival: event.record.at + below(random, 9) }))
    .sort((a, b) => a.arrival - b.arrival)
    .map(({ file, record }) => ({ file, line: `${JSON.stringify(record)}\n` }));
}

class Run {
  readonly #t: ExecutionContext;
  readonly #random: Random;
  readonly dir: string;
  #engine: Running | null = null;
  #starts = 0;

  constructor(t: ExecutionContext, random: Random) {
    this.#t = t;
    this.#random = random;
    this.dir = tmpDir(t);
    const stage = { name: 'job', type: 'transform', run: 'job.py', tasks: 2, tasksMax: TASKS_MAX };
    writeFileSync(join(this.dir, 'job.yaml'), JSON.stringify({ stages: [stage] }));
    writeFileSync(join(this.dir, 'job.py'), script);
    for (const file of ['orders.jsonl', 'payments.jsonl']) writeFileSync(join(this.dir, file), '');
  }

  async start(): Promise<Running> {
    if (this.#engine !== null) return this.#engine;
    const words = ['run', 'job.yaml'];
    this.#starts += 1;
    const env = { RAINSTORM_STATE_MEMORY: this.#starts % 2 ? '1KB' : '1GB' };
    this.#engine = startRainstorm(this.#t, words, { cwd: this.dir, env, deadlineMs: 600_000 });
    await this.#engine.untilStderr(/job: running/);
    return this.#engine;
  }

  async done(...words: string[]): Promise<string> {
    const { code, stdout, stderr } = await command(this.dir, words);
    this.#t.is(code, 0, `${words.join(' ')}: ${stdout}${stderr}`);
    return stdout;
  }

  /** The complete lines of a sink. */
  lines(sink: string): string[] {
    const path = join(this.dir, `${sink}.jsonl`);
    return existsSync(path) ? linesOf(readFileSync(path, 'utf8').replace(/[^\n]+$/, '')) : [];
  }

  /** A command that rescales both keyed stages, by the name `job`, or only the second. */
  async #scaling(): Promise<string[]> {
    const [{ stages }] = JSON.parse(await this.done('jobs', '--json'));
    const keyed = stages.filter(({ name }: { name: string }) => /^job(-sprees)?$/.test(name));
    this.#t.is(keyed.length, 2);
    const { name, sharing } = keyed[below(this.#random, 2)];
    const tasks = 1 + ((sharing + below(this.#random, TASKS_MAX - 1)) % TASKS_MAX);
    return ['scale', 'job', name, `${tasks}`];
  }

  async inflict(fault: (typeof FAULTS)[number], engine: Running): Promise<void> {
    if (fault === 'rescale') {
      await this.done(...(await this.#scaling()));
    } else if (fault === 'kill Python') {
      const isPython = (pid: number) => /python.*job\.py/.test(identify(pid)?.command ?? '');
      const find = (): number[] => descendantsOf(engine.pid).filter(isPython);
      const victims = await until(() => find().length > 0 && find(), { what: 'a Python process' });
      signal(victims[below(this.#random, victims.length)], 'SIGKILL');
    } else {
      const scaled = command(this.dir, await this.#scaling()); // fails if the kill comes first
      await sleep(systemClock, below(this.#random, 150));
      const { signal: cause, stderr } = await engine.kill('SIGKILL');
      this.#t.is(cause, 'SIGKILL', stderr);
      this.#engine = null;
      await scaled;
    }
  }
}

for (const seed of range(Number(first), Number(first) + Number(runs ?? 1))) {
  test.serial(`a join with timers survives kills and rescaling (seed ${seed})`, async (t) => {
    t.timeout(900_000);
    const random = seededRandom(seed);
    const faults = range(0, ROUNDS)
      .flatMap(() => FAULTS.map((fault) => ({ fault, place: unit(random) })))
      .sort((a, b) => a.place - b.place);
    const orders = makeOrders(random, (faults.length + 1) * ORDERS_PER_FAULT);
    const pending = arrivals(random, orders);
    const run = new Run(t, random);
    const feed = async (count: number): Promise<void> => {
      for (const [i, { file, line }] of pending.splice(0, count).entries()) {
        appendFileSync(join(run.dir, file), line);
        if (i % 50 === 0) await sleep(systemClock, below(random, 30));
      }
    };

    for (const { fault } of faults) {
      const engine = await run.start();
      const written = run.lines('checked').length;
      await feed(ORDERS_PER_FAULT);
      await until(() => run.lines('checked').length > written, { what: 'more results' });
      await Promise.all([feed(ORDERS_PER_FAULT), run.inflict(fault, engine)]);
    }
    const engine = await run.start();
    await feed(pending.length);
    const hasRead = async (): Promise<boolean> => {
      const [{ stages }] = JSON.parse(await run.done('jobs', '--json'));
      return stages[0].counts.in === 2 * orders.length;
    };
    await until(hasRead, { what: 'the end of both sources' });
    await run.done('stop', 'job');
    const { code, stderr } = await engine.ended;
    t.is(code, 0, stderr);

    const found = ['checked', 'sprees'].map((sink) =>
      run.lines(sink).map((line) => JSON.stringify(JSON.parse(line))),
    );
    t.deepEqual(
      found.map((lines) => lines.sort()),
      oracle(orders),
    );
    t.regex(await run.done('verify', 'job'), /PROVED/);
  });
}
