/**
 * Serializes the steps that create, load, replace or remove files. Steps on one name run in order,
 * and a step on a ring point excludes all steps on its files. A failed step does not stop the next.
 */
import { ringPointOf } from '../control/index.ts';

export class PointTurns {
  /** The last step of each name, while it runs or waits. */
  readonly #names = new Map<string, Promise<unknown>>();
  readonly #points = new Map<number, Promise<unknown>>();

  /** Runs `step` after all earlier steps of the file `name` and of its point. */
  ofFile<T>(name: string, step: () => Promise<T>): Promise<T> {
    const before = this.#names.get(name) ?? this.#points.get(ringPointOf(name));
    const turn = (before ?? Promise.resolve()).then(step, step);
    return entered(this.#names, name, turn);
  }

  /** Runs `step` after all earlier steps of `point` and its files; later ones wait for it. */
  ofPoint<T>(point: number, step: () => Promise<T>): Promise<T> {
    const busy = [...this.#names].filter(([name]) => ringPointOf(name) === point);
    const before = [this.#points.get(point), ...busy.map(([, turn]) => turn)];
    const turn = Promise.allSettled(before).then(step);
    for (const [name] of busy) entered(this.#names, name, turn);
    return entered(this.#points, point, turn);
  }

  /** Resolves when all currently running or queued steps have ended. */
  async whenIdle(): Promise<void> {
    await Promise.allSettled([...this.#names.values(), ...this.#points.values()]);
  }
}

/** Registers `turn` as the last step of `key` until it ends. */
function entered<K, T>(turns: Map<K, Promise<unknown>>, key: K, turn: Promise<T>): Promise<T> {
  turns.set(key, turn);
  const leave = (): void => {
    if (turns.get(key) === turn) turns.delete(key);
  };
  turn.then(leave, leave);
  return turn;
}
