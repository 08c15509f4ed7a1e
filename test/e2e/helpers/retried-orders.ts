/** A followed job with one failed order, whose processes can be kept from loading the corrected script. */
import { appendFileSync, rmSync } from 'node:fs';
import type { ExecutionContext } from 'ava';
import { LetterRetry } from '../../../src/job-manager/retry/letter-retry.ts';
import { type JobView, Leader } from '../../../src/leader/index.ts';
import { until } from '../../helpers/poll.ts';
import { patched } from '../../sim/patched.ts';
import { type Ended, Place, type Running } from './place.ts';

/** A savepoint of an idle job that awaits nothing reads the logs five times. */
const READINGS = 8;

export const ordersScript = (steps: string): string => `import os, time, rainstorm
while os.path.exists('held'):
    time.sleep(0.02)
def priced(order):
    assert order['id'] != 2 or os.path.exists('fixed')
    return order
s = rainstorm.jsonl('orders.jsonl', follow=True)
${steps}
rainstorm.run()
`;

export const PLAIN = "s.transform(priced)\ns.to('out.jsonl')";

export class RetriedOrders extends Place {
  readonly #t: ExecutionContext;
  #words: readonly string[];
  #running: Running | null = null;

  constructor(t: ExecutionContext, steps = PLAIN, options: readonly string[] = []) {
    super(t);
    this.#t = t;
    this.#words = ['run', 'shop.py', '--quiet', ...options];
    this.write('shop.py', ordersScript(steps));
    this.write('orders.jsonl', '{"id": 1}\n{"id": 2}\n{"id": 3}\n');
    t.teardown(() => this.suspend());
  }

  /** Runs the script through a job file with these members. */
  useJobFile(members: object): void {
    this.write('job.yaml', JSON.stringify({ name: 'shop', ...members }));
    this.#words = ['run', 'job.yaml', '--quiet'];
  }

  /** Starts the job, and resolves when order 2 has failed. */
  async fail(): Promise<void> {
    this.#running = this.start(this.#words);
    await this.untilLines(2, 'out.jsonl');
    const hasLetter = async (): Promise<boolean> => (await this.letters()).length === 1;
    await until(hasLetter, { what: 'the dead letter' });
  }

  async letters(...options: string[]): Promise<string[]> {
    return (await this.run(['dlq', 'ls', 'shop', ...options])).stdout.split('\n').slice(0, -1);
  }

  /** The retried order stays pending until `release`. Needs a serial test. */
  async retry(): Promise<void> {
    const hold = (): string => this.write('held', '');
    const restore = patched(Leader, 'whileResting', (whileResting) => {
      return function held<T>(this: Leader, job: string, work: () => Promise<T>): Promise<T> {
        hold(); // the retry has checked the script by now
        return (whileResting<T>).call(this, job, work);
      };
    });
    await this.done(this.#t, ['dlq', 'retry', 'shop']).finally(restore);
  }

  release(): void {
    rmSync(this.path('held'), { force: true });
  }

  async releaseWhen(state: JobView['state']): Promise<void> {
    const hasState = async (): Promise<boolean> =>
      (await this.list<JobView[]>('jobs'))[0].state === state;
    await until(hasState, { what: `the state ${state}` });
    this.release();
  }

  /** Releases the retry only once the savepoint has finished, or is plainly waiting for it. Needs a serial test. */
  async save(...options: string[]): Promise<Ended> {
    let readings = 0;
    const count = (): void => {
      if (++readings === READINGS) this.release();
    };
    const restore = patched(LetterRetry, 'entries', (entries) => {
      return function counted(this: LetterRetry, job) {
        count();
        return entries.call(this, job);
      };
    });
    const saved = await this.run(['savepoint', 'shop', 'shop.sp', ...options]).finally(restore);
    this.release();
    this.#t.is(saved.code, 0, saved.stderr);
    if (options.includes('--stop')) await this.#running?.ended;
    return saved;
  }

  async suspend(): Promise<void> {
    this.#running?.interrupt();
    await this.#running?.ended;
    this.#running = null;
  }

  /** Continues from the savepoint with order 4, and returns the sorted ids of all results. */
  restore(...options: string[]): Promise<number[]> {
    return this.restoreWith(4, ...options);
  }

  async restoreWith(id: number, ...options: string[]): Promise<number[]> {
    appendFileSync(this.path('orders.jsonl'), `{"id": ${id}}\n`);
    this.#running = this.start([...this.#words, '--from', 'shop.sp', ...options]);
    await until(() => this.ids().includes(id), { what: `order ${id}` });
    return this.ids();
  }

  ids(): number[] {
    return [...this.text('out.jsonl').matchAll(/"id": ?(\d+)/g)].map(([, id]) => Number(id)).sort();
  }
}
