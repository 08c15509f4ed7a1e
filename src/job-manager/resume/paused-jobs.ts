/**
 * Resumes the jobs that an earlier leader had paused for a savepoint, a retry or an edit (`Leader.whileResting`).
 * Their command may have died with that leader, so no request is awaited.
 */
import type { ControlLog } from '../../control/index.ts';
import type { Clock, Logger, Timer } from '../../core/index.ts';
import { isPaused, type Leader } from '../../leader/index.ts';
import type { LetterRetry } from '../retry/letter-retry.ts';

/** The delay after a failure, as when HyDFS has not yet recovered from the loss of that leader's node. */
const RETRY_MS = 1000;

type InTurn = (work: () => Promise<void>) => Promise<void>;

export interface PausedJobsOptions {
  readonly leader: Pick<Leader, 'whenEnded' | 'resume'>;
  readonly control: Pick<ControlLog, 'state'>;
  readonly letters: Pick<LetterRetry, 'betweenRetries' | 'complete'>;
  readonly clock: Clock;
  readonly log: Logger;
}

/** Call it between submissions. This leader's own pauses then are over, or belong to a retry that is awaited. */
export async function resumePaused({ leader, control, letters }: PausedJobsOptions): Promise<void> {
  for (const { job } of [...control.state.jobs.values()].filter(isPaused)) {
    await letters.betweenRetries(job, async () => {
      const isStillPaused = (): boolean => isPaused(control.state.jobs.get(job));
      if (isStillPaused()) await leader.whenEnded(job);
      // A retry that was recorded must take effect before any task starts, and that resumes the job.
      if (isStillPaused() && !(await letters.complete(job))) await leader.resume(job);
    });
  }
}

/** Tries `resumePaused` until it succeeds, or the returned function is called. */
export function beginResuming(options: PausedJobsOptions, inTurn: InTurn): () => void {
  let timer: Timer | null = null;
  let isOver = false;
  const attempt = (): void => {
    inTurn(() => resumePaused(options)).catch((error: unknown) => {
      if (isOver) return;
      options.log.warn('cannot resume a paused job yet', { error: String(error) });
      timer = options.clock.timer(RETRY_MS, attempt);
    });
  };
  attempt();
  return () => {
    isOver = true;
    timer?.cancel();
  };
}
