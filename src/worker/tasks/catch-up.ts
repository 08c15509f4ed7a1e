/**
 * Tells a query when the stages before it have passed on what the sources had when the job began.
 * Transactions cannot do that, because they do not pass through a stage.
 *
 * 1. A source reports a sequence number on each channel once it has caught up
 *    (`ChannelPort.catchUp`).
 * 2. A stage does the same once it has committed that much of each producer. It does not wait for a
 *    producer that its operator has paused, which is ahead of the others.
 * 3. A stage with a query first takes no input until the query has answered a marker, and so has
 *    flushed.
 * 4. Nothing is stored. Each attempt finds it out again, at a later sequence number.
 */
import { isHeldBehindStage } from '../../job/index.ts';
import type { Inbox } from '../channels/inbox.ts';
import { ChannelPort, type OutputPort } from '../channels/output-port.ts';
import { producerTasks } from './producers.ts';
import type { QueryMarkers } from './query-markers.ts';
import type { TaskContext } from './task-context.ts';

export interface CatchUpState {
  readonly inbox: Pick<Inbox, 'hasCaughtUp'>;
  readonly paused: readonly number[];
  readonly ports: readonly OutputPort[];
  /** Null without a query. */
  readonly markers: QueryMarkers | null;
  /** Every batch that the operator was given has committed. */
  readonly isIdle: boolean;
}

export class CatchUp {
  readonly #producers: readonly number[];
  #phase: 'behind' | 'flushing' | 'done';

  constructor({ plan, attempt }: Pick<TaskContext, 'plan' | 'attempt'>) {
    this.#producers = [...producerTasks(plan, attempt.stage).keys()];
    this.#phase = isHeldBehindStage(plan.spec) ? 'behind' : 'done';
  }

  /** Whether the stage takes no input, because its query has yet to flush and answer the marker (3). */
  get holdsInput(): boolean {
    return this.#phase === 'flushing';
  }

  /** Call it after every event, before markers or input are sent. */
  progressed({ inbox, paused, ports, markers, isIdle }: CatchUpState): void {
    if (this.#phase === 'behind') {
      const isReady = (producer: number) =>
        inbox.hasCaughtUp(producer) || paused.includes(producer);
      if (!this.#producers.every(isReady)) return;
      this.#phase = 'flushing';
      markers?.catchUp();
    }
    if (this.#phase === 'done') return;
    const hasFlushed = markers === null || (markers.isSettled && isIdle);
    if (!hasFlushed) return;
    this.#phase = 'done';
    for (const port of ports) if (port instanceof ChannelPort) port.catchUp();
  }
}
