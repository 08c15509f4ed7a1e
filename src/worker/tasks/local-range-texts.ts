/**
 * The process of a query reads a range of a local file itself (`tuples/local-range.ts`). The task reads it too only
 * if it needs the records: for a batch with a part of the range, for dead letters, and for a log of its input.
 */
import { readLocalRange } from '../../connectors/index.ts';
import { present } from '../../core/index.ts';
import type { SequencedBlock } from '../../kernels/index.ts';
import { type LocalRange, localRangeOf } from '../../tuples/index.ts';
import type { InboxBatch } from '../channels/input-queue.ts';

/** A batch that is one whole range. */
export interface UnreadRange {
  readonly block: SequencedBlock;
  readonly range: LocalRange;
}

export function unreadRangeOf({ isRange, blocks, tuples }: InboxBatch): UnreadRange | undefined {
  const range = isRange ? localRangeOf(blocks[0].bytes) : null;
  return range?.count === tuples ? { block: blocks[0], range } : undefined;
}

export class LocalRangeTexts {
  /** Consecutive batches may be parts of one range. */
  #latest: { readonly of: Uint8Array; readonly text: Promise<Uint8Array> } | null = null;

  /**
   * `block` with a text block or a row block in place of its range.
   * @throws SOURCE_CHANGED, SOURCE_UNREADABLE
   */
  async read(block: SequencedBlock): Promise<SequencedBlock> {
    const { bytes } = block;
    if (this.#latest?.of !== bytes) {
      const range = present(localRangeOf(bytes), 'the inbox resolves all other ranges');
      this.#latest = { of: bytes, text: readLocalRange(bytes, range) };
    }
    return { ...block, bytes: await this.#latest.text };
  }
}
