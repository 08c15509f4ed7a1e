/** Makes the tags of the batches of a Python stage, and of its `end` frame. */

import type { Clock } from '../../core/index.ts';
import type { StageSpec } from '../../job/index.ts';
import type { TupleRoutes } from '../../kernels/index.ts';
import { formerMarks } from '../../old-formats/index.ts';
import type { BatchTags } from '../../operator/index.ts';
import { decodeBlock, isMarker, isRowBlock, noticeOf } from '../../tuples/index.ts';
import type { InboxBatch } from '../channels/input-queue.ts';
import type { PartOutputs } from './part-outputs.ts';
import { firstRecordNumber } from './record-numbers.ts';

export interface BatchTaggerOptions {
  readonly stage: StageSpec;
  readonly clock: Clock;
  /** Null unless the stage runs a part. */
  readonly outputs: PartOutputs | null;
  /** How many of the task's producers are sources; they come first. */
  readonly sources: number;
  /** See `InputRules.shared`. */
  readonly shared: ReadonlyMap<number, readonly number[]>;
  readonly generation?: number | undefined;
}

export class BatchTagger {
  readonly #options: BatchTaggerOptions;

  constructor(options: BatchTaggerOptions) {
    this.#options = options;
  }

  /**
   * The tags that are known before the blocks of the batch are merged.
   * @param routes null in a stage that writes a sink
   */
  tags(batch: InboxBatch, position: number, routes: TupleRoutes | null): BatchTags | undefined {
    const { stage, outputs, shared, generation, clock } = this.#options;
    if (outputs === null) return formerMarks(stage, routes);
    if (batch.inputs.length === 0) {
      const closing = batch.isClosing && { closing: batch.isClosing };
      const caughtUp = batch.isCaughtUp && { caughtUp: batch.isCaughtUp };
      const why = { ...closing, ...caughtUp };
      return { position, ...this.end(routes), marker: true, restored: true, ...why };
    }
    const { retried, inputs, blocks, isEndMarker } = batch;
    const tags = {
      input: retried?.input ?? inputs[0].producer,
      position,
      ...this.end(routes),
      ...(generation !== undefined && { generation }),
    };
    if (isEndMarker === true) {
      return {
        ...tags,
        input: shared.get(tags.input)?.[0] ?? tags.input,
        marker: true,
        ended: true,
      };
    }
    if (retried !== undefined) {
      const { isPayload, layout } = retried;
      return { ...tags, [isPayload ? 'retry' : 'retried']: true, ...(layout && { layout }) };
    }
    const [{ bytes }] = blocks;
    const { layout, source, ...notice } = noticeOf(bytes) ?? {};
    return {
      ...tags,
      ...(source !== undefined && { input: source }),
      ...(!isMarker(bytes) && { receivedAt: Math.floor(clock.wall()) }),
      ...(Object.keys(notice).length > 0 && { notice }),
      ...(isMarker(bytes) && { marker: true }),
      ...(layout && { layout }),
      ...(isRowBlock(bytes) && { columnar: true }),
    };
  }

  /** `tags` with the number of the first record of `block`, if it holds consecutive records of a source. */
  withLine(tags: BatchTags | undefined, block: Uint8Array): BatchTags | undefined {
    const isSource = tags?.input !== undefined && tags.input < this.#options.sources;
    if (!isSource || tags.marker === true || tags.retry === true) return tags;
    const line = firstRecordNumber(decodeBlock(block));
    return line === undefined ? tags : { ...tags, line };
  }

  end(routes: TupleRoutes | null): Pick<BatchTags, 'slots'> {
    const slots = routes === null ? undefined : this.#options.outputs?.slots(routes);
    return slots === undefined ? {} : { slots };
  }
}
