/** The patches that make a bundle of the program log the facts of each decision. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Patch } from '../crash/variants.ts';

const file = 'job-manager/commands.ts';
/** Its text becomes part of the patch, so that an edit invalidates a cached bundle. */
const TAP = readFileSync(join(import.meta.dirname, 'tap.ts'), 'utf8');
const IMPORT = "import { decide } from './decide/decide.ts';";
const START = 'let facts = initial;';
const INSPECTION = 'inspect(options, decision, { command, facts })';

const RECORDER: readonly Patch[] = [
  { file, from: IMPORT, to: `${IMPORT}\n${TAP}` },
  { file, from: START, to: `${START} logEntry({ command, facts });` },
  { file, from: INSPECTION, to: `logAnswer(decision, ${INSPECTION})` },
];

/** A program whose reasons say nothing that a release would recognize must still decide the same. */
const REWORDINGS: readonly Patch[] = [
  { file: 'leader/causes.ts', from: "'stopped at a savepoint'", to: "'reworded'" },
  { file: 'leader/causes.ts', from: '`replaced by ', to: '`reworded ' },
  { file: 'leader/only-failed.ts', from: '`nothing got through: ', to: '`reworded: ' },
  {
    file: 'leader/record-failure.ts',
    from: '{ reason, cause }',
    to: "{ reason: 'reworded', cause }",
  },
];

export const RECORDERS = { recorder: RECORDER, reworded: [...RECORDER, ...REWORDINGS] };
