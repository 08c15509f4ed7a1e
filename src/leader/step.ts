/**
 * The leader as a function: `(state, input) -> (state, effects)`.
 *
 * 1. `record` first applies the input to the state. Each job concerned then does whatever its state
 *    calls for (`job-states/`), so anything that could not be done is tried again at the next
 *    input. A report with nothing new but counts skips that, so its cost does not grow with the
 *    job.
 * 2. A report counts only for the task's current attempt: same epoch, same node.
 * 3. A job whose task has failed stops everything, then is recorded as failed; it starts nothing
 *    in between. An attempt that was fenced or stopped is no fault of the job: it is replaced.
 * 4. A job that is `held` is suspended before anything else.
 * 5. A job that ends or is suspended fails instead if every record failed (`only-failed.ts`).
 * 6. Once a job has ended, no task is started for it and no routes are sent.
 */
import { isLive, mayMove } from '../control/index.ts';
import { jobBehaviours } from './job-states/index.ts';
import { type JobTurn, jobTurn } from './job-turn.ts';
import { withOnlyFailed } from './only-failed.ts';
import { record } from './record.ts';
import { reviewStandbys } from './standbys.ts';
import type { Effect, Input, LeaderState } from './state.ts';
import { stopAll } from './tasks.ts';
import { Turn } from './turn.ts';

export interface LeaderStep {
  readonly state: LeaderState;
  readonly effects: readonly Effect[];
}

/** Handles one input. It is pure, except that the gauges of attempts are updated in place. */
export function step(state: LeaderState, input: Input): LeaderStep {
  const turn = new Turn(state, input.at);
  record(turn, input);
  const changesNoJob = input.kind === 'balance' || input.kind === 'suspects';
  if (changesNoJob) return { state: turn.state, effects: turn.effects };
  const isNews = input.kind !== 'report' || turn.state !== state;
  if (!isNews) return { state, effects: turn.effects };
  const concerned = jobOf(input);
  for (const id of concerned === null ? [...turn.state.runs.keys()] : [concerned]) {
    const job = jobTurn(turn, id);
    if (job !== null) reconcile(job);
  }
  return { state: turn.state, effects: turn.effects };
}

/** The only job that `input` is about; null when it may concern several. */
function jobOf(input: Input): string | null {
  if (input.kind === 'report') return input.report.job;
  if (input.kind === 'letter-read' || input.kind === 'sample-read') return input.job;
  if (input.kind !== 'applied') return null;
  const { command } = input.applied;
  return 'job' in command && command.kind !== 'job-forget' ? command.job : null;
}

function reconcile(job: JobTurn): void {
  reviewStandbys(job);
  const { state } = job.record;
  const { held, fault } = job.run;
  if (held && state === 'suspended') job.turn.setRun({ ...job.run, held: false });
  if (held && mayMove(state, 'suspending')) {
    job.moveTo('suspending');
    return;
  }
  if (fault === null || !isLive(state) || state === 'cancelling') {
    jobBehaviours[state].decide(job);
    return;
  }
  const failure = withOnlyFailed(job, fault);
  stopAll(job);
  job.moveTo('failed', failure);
}
