/** Turns the failures that a process reports into future dead letters. */
import { madeBeside, madeOfSeveral, withReachedState } from '../../job/index.ts';
import { offsetOf } from '../../tuples/index.ts';
import type { DeadInput, DetachedFailure, SourcePosition } from '../types.ts';
import type { ResultsMessage } from './messages.ts';

type Failure = ResultsMessage['failed'][number];

/** A dead letter describes further failures only up to this length. */
const JOINED_TRACE_CHARS_MAX = 64 * 1024;

export interface Failures {
  /** By their places in the part; each input has at most one. */
  readonly dead: readonly DeadInput[];
  readonly detached: readonly DetachedFailure[];
}

/**
 * The failures of a part. Further failures of one input join its letter, unless there is a retry payload: each of
 * those needs a letter of its own.
 */
export function failuresIn({ failed }: ResultsMessage): Failures {
  const dead = new Map<number, DeadInput>();
  const detached: DetachedFailure[] = [];
  for (const failure of failed) {
    const { record: index, value = '', text, retry, blanks, step } = failure;
    const other = index === null ? undefined : dead.get(index);
    if (index === null || (other !== undefined && (other.retry ?? retry) !== undefined)) {
      detached.push(detachedFailure(failure));
      continue;
    }
    const trace = traceOf(failure);
    const letter = { index, reason: `raised ${failure.reason}`, trace, blanks, raised: true };
    dead.set(
      index,
      other === undefined
        ? {
            ...letter,
            text: text ?? value,
            step,
            ...sourceOf(failure),
            ...(retry !== undefined && { retry }),
          }
        : { ...other, trace: joined(other.trace, trace) },
    );
  }
  return { dead: [...dead.values()].sort((a, b) => a.index - b.index), detached };
}

/** A failure after the end of the input, where no result is expected to have an input. */
export function lastFailure(failure: Failure): DetachedFailure {
  return { ...detachedFailure(failure), trace: traceOf(failure) };
}

function detachedFailure(failure: Failure): DetachedFailure {
  const { value = '', text, origin, retry, step } = failure;
  const isUntraced = origin === undefined && retry === undefined;
  return {
    value: origin?.text ?? text ?? value,
    step,
    ...sourceOf(failure),
    reason: `raised ${failure.reason}`,
    trace: isUntraced ? madeOfSeveral(value) + failure.trace : traceOf(failure),
    ...(origin !== undefined && {
      origin: {
        input: origin.input,
        line: origin.line ?? null,
        ...(origin.offsets && { offset: offsetOf(origin.line ?? -1, origin.offsets) }),
        ...(origin.layout && { layout: origin.layout }),
      },
    }),
    ...(retry !== undefined && { retry }),
  };
}

function sourceOf({ source }: Failure): { source?: SourcePosition } {
  if (source === undefined) return {};
  const { input, line, offsets } = source;
  return { source: { input, line, offset: offsetOf(line, offsets) } };
}

function traceOf({ trace, value = '', partly, reachedState }: Failure): string {
  return (partly ? madeBeside(value) : '') + (reachedState ? withReachedState(trace) : trace);
}

function joined(trace: string, more: string): string {
  return trace.length < JOINED_TRACE_CHARS_MAX ? trace + more : trace;
}
