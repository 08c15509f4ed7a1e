/** The variants of `own-state-kills.system.ts`. */
import type { Patch, Variants } from '../variants.ts';

/** Many batches, few at a time, and a snapshot as soon as the last one is done. */
const smallBatches: readonly Patch[] = [
  {
    file: 'kernels/split-text.ts',
    from: 'TEXT_BYTES = 4 * 1024 * 1024;',
    to: 'TEXT_BYTES = 8 * 1024;',
  },
  {
    file: 'worker/state/state-snapshots.ts',
    from: 'const COST_MIN = 8 * 1024 * 1024;',
    to: 'const COST_MIN = 1;',
  },
  {
    file: 'worker/tasks/pipeline.ts',
    from: 'PIPELINE_BYTES = 6 * 1024 * 1024;',
    to: 'PIPELINE_BYTES = 16 * 1024;',
  },
  // Blocks that have queued up would otherwise become one batch, and a failpoint might not be reached.
  {
    file: 'worker/tasks/pipeline.ts',
    from: 'Math.min(fitting, this.#pace.tuplesMax)',
    to: 'Math.min(fitting, this.#pace.tuplesMax, 100)',
  },
];
const planted = (from: string, to: string, file = 'worker/state/input-log.ts'): Patch[] => [
  ...smallBatches,
  { file, from, to },
];

export const OWN_STATE_VARIANTS: Variants = {
  'small batches': smallBatches,
  'replays uncommitted input': planted('(services.fs, name, valid)', '(services.fs, name)'),
  'omits records that raised': planted('([, id]) => retried.has(id)', '() => true'),
  'keeps taking snapshots': planted(
    'outputs.states?.suspend()',
    'undefined',
    'worker/state/operator-recovery.ts',
  ),
};
