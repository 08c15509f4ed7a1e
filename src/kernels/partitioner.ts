import { assert, type unsetBytes } from '../core/index.ts';
import type { FieldRef } from '../job/index.ts';
import { SLOTS } from '../tuples/index.ts';
import { BlockWriter, type RoutedBlock } from './block-writer.ts';

/** The tasks of one stage, by the slots of keys that each has. */
export interface StageRoutes {
  readonly consumers: number;
  /** consumer of each slot */
  readonly slots: Uint16Array;
  /** fields of the value that become the key; none: the key stays */
  readonly keyBy?: readonly FieldRef[];
  /** `keyBy` finds what Python takes for one key, see `KeyFields` */
  readonly isPython?: boolean;
  /** the stage does not read this source; its consumers keep their numbers and get nothing */
  readonly isSkipped?: boolean;
}

/** Where tuples go: to one stage, or to several, each of which gets all of them. */
export interface TupleRoutes extends StageRoutes {
  /** further stages; their consumers are counted on behind those of the first */
  readonly also?: readonly StageRoutes[];
}

/**
 * One block writer per consumer. Kernels are synchronous, so one partitioner per thread is enough
 * and its scratch is used again by every call.
 */
export class Partitioner {
  /** As many as the largest stage has tasks: kernels of several stages take turns. */
  readonly #writers: BlockWriter[] = [];
  #consumers = 0;
  #blocks: RoutedBlock[] = [];
  #allocate: typeof unsetBytes | undefined;

  /**
   * Starts over for the consumers of `stages`; whatever a call that threw left behind is dropped.
   * @param allocate gives the memory of the blocks; default: a buffer of its own for each
   */
  begin(stages: readonly StageRoutes[], allocate?: typeof unsetBytes): void {
    let consumers = 0;
    for (const { consumers: own, slots } of stages) {
      assert(slots.length === SLOTS, 'a slot table has an entry per slot');
      for (const owner of slots) assert(owner < own, 'a slot table names existing consumers');
      consumers += own;
    }
    for (let i = this.#writers.length; i < consumers; i++) this.#writers.push(new BlockWriter());
    for (const writer of this.#writers) writer.reset();
    this.#consumers = consumers;
    this.#blocks = [];
    this.#allocate = allocate;
  }

  /** The writer for a tuple of `bytes` payload bytes going to `consumer`. */
  writer(consumer: number, bytes: number): BlockWriter {
    const writer = this.#writers[consumer];
    if (writer.isFullFor(bytes)) this.#blocks.push(writer.finish(consumer, this.#allocate));
    return writer;
  }

  /** Every block: those of one consumer in order. */
  finish(): RoutedBlock[] {
    for (let i = 0; i < this.#consumers; i++) {
      if (this.#writers[i].count > 0) this.#blocks.push(this.#writers[i].finish(i, this.#allocate));
    }
    const blocks = this.#blocks;
    this.#blocks = [];
    return blocks;
  }
}

/** The partitioner of this thread. */
export const partitioner = new Partitioner();
