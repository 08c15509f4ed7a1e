/** What the exit of a process means, by its code or signal and what it had been sent. */

import type { Exit } from './operator-process.ts';
import type { SupervisorOptions } from './supervisor-options.ts';
import type { Session } from './supervisor-phase.ts';

/** Starts that may fail in a row before the script is declared broken. */
export const START_TRIES = 2;
/** The same for a process that was killed, which is rarely the script's doing. */
const START_TRIES_KILLED = 10;

/** How many starts in a row may end like this. */
export function startTries({ signal, stopped }: Exit): number {
  return signal === 'SIGKILL' && !stopped ? START_TRIES_KILLED : START_TRIES;
}

/**
 * Whether a process of an operator that never answered has not read its input, where it cannot say so: it
 * exited before anything was sent, or with a shell's code for "cannot run".
 */
export function neverRead(
  { sent, hasState }: Session,
  { began, stopped, code, signal }: Exit,
): boolean {
  if (began !== null || stopped || (hasState && signal !== 'SIGKILL')) return false;
  return sent === 0 || code === 126 || code === 127;
}

/** What to do when the last answer is not known: only the inputs of an operator with state are kept. */
export function remedyAtEnd({ rebuild }: Pick<SupervisorOptions, 'rebuild'>): string {
  if (rebuild === null) return 'run the job from the start with --restart';
  return 'run the same command again, which resumes without losing data';
}
