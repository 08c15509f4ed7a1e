/**
 * The attempts that the leader has announced with `task-prepare`, and has not started yet.
 *
 * P1  A start order gets a prepared attempt only if it has the same epoch and the same spec. Its process would
 *     otherwise run other code than the job.
 * P2  They last only as long as the leader's connection, because the next leader does not know of them.
 */
import { isDeepStrictEqual } from 'node:util';
import type { TaskPrepare, TaskStart } from '../wire/index.ts';
import { keyOf, type Running } from './running.ts';

export class PreparedAttempts {
  readonly #byTask = new Map<string, { readonly running: Running; readonly spec: unknown }>();
  readonly #release: (running: Running) => void;

  constructor(release: (running: Running) => void) {
    this.#release = release;
  }

  add(order: TaskPrepare, running: Running): void {
    this.drop(keyOf(order));
    this.#byTask.set(keyOf(order), { running, spec: order.spec });
  }

  has(running: Running): boolean {
    return this.#byTask.get(keyOf(running.attempt))?.running === running;
  }

  /** Removes and returns the attempt that `order` starts (P1). Any other of that task is released. */
  claim(order: TaskStart): Running | null {
    const key = keyOf(order);
    const prepared = this.#byTask.get(key);
    if (prepared === undefined) return null;
    const { running, spec } = prepared;
    this.#byTask.delete(key);
    const isSame = running.attempt.epoch === order.epoch && isDeepStrictEqual(spec, order.spec);
    if (isSame) return running;
    this.#release(running);
    return null;
  }

  /** Releases the prepared attempt of a task, unless its epoch is higher. */
  drop(key: string, epoch = Number.POSITIVE_INFINITY): void {
    const running = this.#byTask.get(key)?.running;
    if (running === undefined || running.attempt.epoch > epoch) return;
    this.#byTask.delete(key);
    this.#release(running);
  }

  /** Releases all of them (P2). */
  clear(): void {
    for (const key of [...this.#byTask.keys()]) this.drop(key);
  }
}
