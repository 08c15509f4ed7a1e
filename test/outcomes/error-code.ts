/** Earlier releases print no code, so it is found by the templates of the fault table. */
import { faultTable } from '../../src/core/index.ts';
import { oneLine } from '../helpers/one-line.ts';

const PARAMETER = /\{\w+\}/;

/** A template with more text of its own is tried first, since `{problem}` alone fits anything. */
const TEMPLATES = Object.entries(faultTable)
  .map(([code, { says }]) => ({ code, pieces: says.split(PARAMETER) }))
  .sort((a, b) => b.pieces.join('').length - a.pieces.join('').length)
  .map(({ code, pieces }) => ({
    code,
    pattern: new RegExp(`^${pieces.map((piece) => RegExp.escape(piece)).join('.*')}$`, 's'),
  }));

/** Null if `stderr` has no error. */
export function errorCodeIn(stderr: string): string | null {
  const message = /^rainstorm: (.*)\n/ms.exec(oneLine(stderr))?.[1];
  if (message === undefined) return null;
  return TEMPLATES.find(({ pattern }) => pattern.test(message))?.code ?? 'UNKNOWN';
}
