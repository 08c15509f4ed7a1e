/** The phases of a supervisor, and what each of them waits for. */
import type { OperatorProcess } from './operator-process.ts';
import type { ProcessSession } from './process-session.ts';
import { SUPERVISOR_LIMITS } from './supervisor-limits.ts';
import type { SupervisorOptions } from './supervisor-options.ts';

/** The session of the present process. */
export type Session = ProcessSession<OperatorProcess>;

/** Where a supervisor is with its process. */
export type SupervisorPhase =
  | { readonly kind: 'down' }
  | {
      readonly kind: 'starting' | 'replaying' | 'running' | 'ending' | 'leaving';
      readonly session: Session;
    }
  | { readonly kind: 'probing'; readonly session: Session; readonly answered: number }
  | { readonly kind: 'closed'; readonly session: Session | null };

/** The session of the present process, if there is one. */
export function sessionOf(phase: SupervisorPhase): Session | null {
  return phase.kind === 'down' ? null : phase.session;
}

/** Whether the process owes something: its first read, an answer or its exit. */
export function isWaiting(phase: SupervisorPhase): boolean {
  if (phase.kind === 'running' || phase.kind === 'replaying') return phase.session.outstanding > 0;
  return phase.kind === 'starting' || isLeaving(phase);
}

/** Whether nothing is missing but the last answer and the exit, or the exit alone. */
export function isLeaving({ kind }: SupervisorPhase): boolean {
  return kind === 'ending' || kind === 'leaving';
}

/** The longest silence that a phase allows. */
export function silenceLimit(
  phase: SupervisorPhase,
  { startDeadlineMs, deadlineMs }: SupervisorOptions,
): number {
  if (phase.kind === 'starting') return startDeadlineMs;
  if (isLeaving(phase)) return Math.max(SUPERVISOR_LIMITS.endMs, deadlineMs);
  const isPaused = sessionOf(phase)?.protocol.isDeadlinePaused === true;
  return isPaused ? Math.max(startDeadlineMs, deadlineMs) : deadlineMs;
}

/** What a process has failed to do when its silence exceeds that limit. */
export function overdueReason(phase: SupervisorPhase, options: SupervisorOptions): string {
  const seconds = silenceLimit(phase, options) / 1000;
  if (phase.kind === 'starting') return `timed out after ${seconds} s`;
  if (!isLeaving(phase)) return `did not respond within ${seconds} s`;
  if (options.protocol.form !== 'records') return `did not exit within ${seconds} s`;
  return `made no progress for ${seconds} s (see the stage's \`deadline\`) in a timer, a step or the code below run(),`;
}
