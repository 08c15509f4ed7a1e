/** Patches that break nothing, and make rare events frequent. */
import type { Patch } from '../variants.ts';

/** Limits so small that a short job has many batches, and rolls, checkpoints and trims all the time. */
export const smallLimits: readonly Patch[] = [
  {
    file: 'worker/commits/log-commit.ts',
    from: 'CHECKPOINT_BYTES = 8 * 1024 * 1024',
    to: 'CHECKPOINT_BYTES = 96 * 1024',
  },
  {
    file: 'worker/commits/log-commit.ts',
    from: 'CHECKPOINT_RECORDS = 1024',
    to: 'CHECKPOINT_RECORDS = 5',
  },
  { file: 'worker/state/replay-file.ts', from: 'PART_RECORDS = 1024', to: 'PART_RECORDS = 3' },
  { file: 'worker/state/replay-file.ts', from: 'WORTH = 4', to: 'WORTH = 1' },
  {
    file: 'worker/sources/position-log.ts',
    from: 'POSITION_BYTES = 4 * 1024 * 1024',
    to: 'POSITION_BYTES = 64 * 1024',
  },
  // A source that is longer than this logs positions before it ends.
  {
    file: 'worker/sources/source-task.ts',
    from: 'SOURCE_QUEUE_BYTES = 8 * 1024 * 1024',
    to: 'SOURCE_QUEUE_BYTES = 4 * 1024 * 1024',
  },
  { file: 'tuples/block.ts', from: 'BLOCK_BYTES = 1024 * 1024', to: 'BLOCK_BYTES = 256 * 1024' },
  {
    file: 'worker/channels/input-queue.ts',
    from: 'BATCH_BYTES = BLOCK_BYTES;',
    to: 'BATCH_BYTES = 32 * 1024;',
  },
  {
    file: 'hydfs/file-store.ts',
    from: "const { disk, sync = 'group', segmentBytes, log,",
    to: "const { disk, sync = 'group', segmentBytes = 64 * 1024, log,",
  },
];

/**
 * Added to `smallLimits`. A source logs positions only until it has read everything, and none while it is
 * logging one. This makes it wait for acknowledgements after `queueBytes`, and for each position, so
 * that it logs one at least for every `queueBytes` and 64 KiB, however slow the consumers and the disk are.
 */
export function regularPositions(queueBytes: number): readonly Patch[] {
  const file = 'worker/sources/source-task.ts';
  const isFull = 'live.queuedBytes > this.#queueBytesMax';
  return [
    {
      file,
      from: 'SOURCE_QUEUE_BYTES = 4 * 1024 * 1024',
      to: `SOURCE_QUEUE_BYTES = ${queueBytes}`,
    },
    { file, from: isFull, to: `${isFull} || live.log.isLogging` },
  ];
}

export const smallQueue: readonly Patch[] = [...smallLimits, ...regularPositions(2 * 1024 * 1024)];
