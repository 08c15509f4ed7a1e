/** Variants whose sources read or log differently. */
import type { Patch, Variants } from '../variants.ts';
import { regularPositions, smallLimits, smallQueue } from './limits.ts';

/** The source sends 500 records and then waits for ever. */
const held: Patch = {
  file: 'worker/sources/pacer.ts',
  from: 'if (this.#perMs === 0) return Number.MAX_SAFE_INTEGER;',
  to: 'return Math.max(0, 500 - this.#emitted);',
};
/** A source that ignores its rate sends this many records at a time. */
export const UNPACED_RECORDS = 50;
const unpaced: Patch = { ...held, to: `return ${UNPACED_RECORDS};` };
/** Fewer open logs than there are, so that they are closed and opened again all the time. */
const fewOpen = { file: 'connectors/sets/log-set.ts', from: 'OPEN_MAX = 128', to: 'OPEN_MAX = 4' };

export const SOURCE_VARIANTS: Variants = {
  'no rate limit': [unpaced],
  'small queue': smallQueue,
  'tiny queue': [...smallLimits, ...regularPositions(32 * 1024)],
  'small rounds': [
    ...smallLimits,
    { file: 'connectors/splits.ts', from: 'ROUND_BYTES = 4 * 1024 * 1024', to: 'ROUND_BYTES = 1' },
  ],
  'held source': [held],
  'few open logs': [fewOpen],
  'does not resend its log': [
    { file: 'worker/sources/source-task.ts', from: '      live.redeliver();\n', to: '' },
  ],
};
