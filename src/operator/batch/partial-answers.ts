/** Assigns the answers of a process to the batches that it was sent. */
import { assert, present } from '../../core/index.ts';
import { type InputFeedback, mergeFeedback } from '../batch-tags.ts';
import type { TakenAnswers } from '../protocol.ts';
import type { DeadInput, DetachedFailure, NamedCount } from '../types.ts';

/** Answers of some inputs in a row. */
export interface PartialAnswer {
  readonly records: number;
  readonly results: Buffer;
  readonly dead: readonly DeadInput[];
  readonly detached: readonly DetachedFailure[];
  readonly feedback: InputFeedback;
  readonly changes: Uint8Array;
  readonly counted: readonly NamedCount[];
  readonly hasOwnState: boolean;
  readonly overheadMs: number;
}

/** Removes the answers of the next `n` inputs from `waiting`. */
export function takeAnswers(waiting: PartialAnswer[], n: number): TakenAnswers {
  if (n > 0 && waiting[0].records > n) return takeBeginning(waiting, n);
  const parts: PartialAnswer[] = [];
  const dead: DeadInput[] = [];
  let from = 0;
  while (from < n) {
    const part = present(waiting.shift(), 'only answers that have come are taken');
    for (const each of part.dead) dead.push({ ...each, index: each.index + from });
    from += part.records;
    parts.push(part);
  }
  assert(from === n, 'an answer that covers several batches covers each of them whole');
  const results = parts.map((part) => part.results);
  return {
    answers: results.length === 1 ? results[0] : Buffer.concat(results),
    dead,
    detached: parts.flatMap((part) => part.detached),
    feedback: parts
      .map((part): InputFeedback | undefined => part.feedback)
      .reduce(mergeFeedback, undefined),
    changes: parts.map((part) => part.changes).filter(({ length }) => length > 0),
    counted: parts.flatMap((part) => part.counted),
    hasOwnState: parts.some((part) => part.hasOwnState),
    overheadMs: parts.reduce((sum, part) => sum + part.overheadMs, 0),
    isContinued: false,
  };
}

/** The first batch of an answer that covers several. It gets only its dead inputs, and the last one all the rest. */
function takeBeginning(waiting: PartialAnswer[], n: number): TakenAnswers {
  const [{ records, dead }] = waiting;
  const later = dead.flatMap((each) => (each.index < n ? [] : { ...each, index: each.index - n }));
  waiting[0] = { ...waiting[0], records: records - n, dead: later };
  const own = dead.filter(({ index }) => index < n);
  return { answers: Buffer.alloc(0), dead: own, isContinued: true };
}
