/**
 * A standby loads the state of a task into a new operator process while the task's present attempt still runs on
 * another node. The next attempt takes that process over, and has only the last changes to apply.
 *
 *   old attempt   ... changes ... changes ... changes | fenced
 *   standby       snapshot, changes ... `prepared` ...| the last changes | input
 *
 * Invariants
 * S1  A standby writes nothing and gets no input, so the old attempt cannot be affected by it.
 * S2  Its last pass over the log begins after the new attempt has fenced the old one, when the log is final.
 * S3  Only the process that was loading at the takeover gets that pass. A later one recovers as in any attempt.
 * S4  A standby that has failed is discarded with its process, whose state may be incomplete. The attempt then
 *     recovers without it.
 */
import { isFault, reasonOf, sleep } from '../../core/index.ts';
import type { Operator, RestoreItem } from '../../operator/index.ts';
import { makeStageOperator } from '../tasks/stage-operator.ts';
import type { TaskContext } from '../tasks/task-context.ts';
import { type OperatorRecovery, processSettings } from './operator-recovery.ts';
import { StateFollower } from './state-follower.ts';

/** A standby has nearly caught up when a pass over the new changes takes no longer. */
const CAUGHT_UP_MS = 200;
/** The pause between the passes of a standby that has caught up. */
const FOLLOW_MS = 100;
/** The move then goes ahead, and the attempt loads the rest. */
const LOAD_MS_MAX = 300_000;
/** How often loading begins, if the old attempt keeps trimming what is being read. */
const LOADS_MAX = 3;

export class Standby {
  readonly #context: TaskContext;
  readonly #broken: (error: unknown) => void;
  readonly #closed = new AbortController();
  readonly #prepared = Promise.withResolvers<void>();
  readonly #takenOver = Promise.withResolvers<void>();
  /** The operator once it has all the state; null if the standby has failed (S4). */
  readonly #loaded: Promise<Operator | null>;
  #operator: Operator | null = null;
  /** Set by the takeover. */
  #recovery: OperatorRecovery | null = null;
  #wasTrimmed = false;

  /** @param broken ends the attempt, if its process turns out to have other code than the job */
  constructor(context: TaskContext, broken: (error: unknown) => void) {
    this.#context = context;
    this.#broken = broken;
    const limit = context.services.clock.timer(LOAD_MS_MAX, () => this.#prepared.resolve());
    this.#loaded = this.#load().finally(() => {
      limit.cancel();
      this.#prepared.resolve();
    });
  }

  /** Resolves when waiting longer would not shorten the takeover. */
  get prepared(): Promise<void> {
    return this.#prepared.promise;
  }

  /** Completes the state. The caller has fenced all earlier attempts (S2). Null if there is no process to take. */
  async takeOver(recovery: OperatorRecovery): Promise<Operator | null> {
    this.#recovery = recovery;
    this.#takenOver.resolve();
    const operator = await this.#loaded;
    if (operator !== null) this.#context.diagnostics.line('took over the state from a standby');
    return operator;
  }

  /** Kills the operator, even after a takeover. */
  async close(): Promise<void> {
    this.#closed.abort();
    await this.#operator?.kill();
  }

  async #load(): Promise<Operator | null> {
    for (let loads = 1; ; loads++) {
      try {
        return await this.#startOperator();
      } catch (error) {
        await this.#operator?.kill();
        if (this.#closed.signal.aborted) return null;
        this.#context.log.warn('cannot load the state in advance', { reason: reasonOf(error) });
        if (!this.#wasTrimmed || loads === LOADS_MAX || this.#recovery !== null) return null;
        this.#wasTrimmed = false;
      }
    }
  }

  async #startOperator(): Promise<Operator> {
    const { plan, attempt, services } = this.#context;
    const command = await services.resolveOperator(plan, attempt.stage);
    const memory = {
      ...processSettings(this.#context, this.#broken),
      restore: () => this.restore(),
    };
    const operator = await makeStageOperator(this.#context, { command, isFresh: false, memory });
    this.#operator = operator;
    this.#closed.signal.throwIfAborted();
    await operator.start();
    return operator;
  }

  /** What a new process is given (S3). */
  restore(): AsyncIterable<RestoreItem> {
    return this.#recovery?.restore?.() ?? this.follow();
  }

  /** The state, and its changes until the takeover. */
  async *follow(): AsyncGenerator<RestoreItem> {
    const { attempt, services } = this.#context;
    const follower = new StateFollower(services.fs, attempt);
    try {
      yield* follower.snapshot();
      yield* this.#untilTakeover(follower);
      yield* this.lastChanges(follower);
    } catch (error) {
      this.#wasTrimmed = isFault(error, 'FILE_TRIMMED');
      throw error;
    }
    yield* this.#recovery?.loggedInput?.() ?? [];
  }

  /** The pass over the final log (S2). */
  lastChanges(follower: StateFollower): AsyncIterable<RestoreItem> {
    return follower.changes();
  }

  async *#untilTakeover(follower: StateFollower): AsyncGenerator<RestoreItem> {
    const { clock } = this.#context.services;
    const { signal } = this.#closed;
    let previousMs = Number.POSITIVE_INFINITY;
    yield { barrier: true };
    while (this.#recovery === null) {
      signal.throwIfAborted();
      const began = clock.now();
      yield* follower.changes();
      yield { barrier: true };
      const passMs = clock.now() - began;
      // A pass that is no shorter than the one before has not gained on the writer.
      if (passMs <= CAUGHT_UP_MS || passMs >= previousMs) this.#prepared.resolve();
      previousMs = passMs;
      if (passMs > CAUGHT_UP_MS) continue;
      await Promise.race([sleep(clock, FOLLOW_MS, signal), this.#takenOver.promise]);
    }
  }
}
