/** Translates the plans of `decide` into the words of `outcomes.txt`. */
import { isUpsert, ownsRows } from '../../src/job/index.ts';
import type { Decision, StartPlan } from '../../src/job-manager/decide/plan.ts';
import type { Combination } from './combination.ts';
import { type Recording, replay } from './replay.ts';
import { resultsOf } from './results.ts';

export interface Outcome {
  readonly exit: string;
  readonly job: string;
  readonly warns: boolean;
  /** A prediction has no rows if the job continues from a stored state. */
  readonly rows?: string;
}

export function parseOutcome(outcome: string): Outcome {
  const [exit, job, ...rest] = outcome.split('; ');
  const rows = rest.at(-1).replace(/^no (rows|output)$/, '');
  return { exit, job, warns: rest.includes('warning'), rows };
}

export function predict(combination: Combination, { rows, decisions }: Recording): Outcome {
  const plans = decisions.map(replay);
  checkDeferredRebuild(combination, plans);
  const start = plans.findLast(({ kind }) => kind === 'start');
  const outcome = {
    exit: exitOf(combination, plans),
    job: jobOf(combination, start),
    warns: plans.some(warns),
  };
  if (plans.every(({ kind }) => kind === 'refuse')) return { ...outcome, rows };
  if (start === undefined || start.spec.savepoint !== undefined) return outcome;
  const before = rows.split(' ').filter(Boolean);
  return { ...outcome, rows: rowsAfter(start, before, resultsOf(combination)).sort().join(' ') };
}

/** The facts of a second decision result from the first plan, so they count only if that plan still leads to them. */
function checkDeferredRebuild(
  { command }: Combination,
  [first, second]: readonly Decision[],
): void {
  if (!/^update|--from/.test(command)) return;
  if (Boolean(first?.isRebuiltNext) !== (second?.kind === 'start'))
    throw new Error('the first plan and the second disagree on whether the job is rebuilt');
}

function exitOf({ command, state }: Combination, plans: readonly Decision[]): string {
  // `dlq retry` answers this refusal with an update.
  const isRedirected =
    command === 'retry' && plans[0]?.obstacles?.[0].code === 'EDIT_NEEDS_REBUILD';
  const error = plans.slice(isRedirected ? 1 : 0).find(({ kind }) => kind === 'refuse')
    ?.obstacles[0];
  const exit = error === undefined ? '0' : `${error.exit} ${error.code}`;
  const isUpdated = command.startsWith('update') && plans[0]?.kind === 'continue';
  return isUpdated && state !== 'running' ? `0, then ${exit}` : exit;
}

function jobOf({ state, change }: Combination, start: StartPlan | undefined): string {
  const hadJob = state !== 'none' && state !== 'forgotten' && change !== 'name';
  if (start === undefined) return hadJob ? 'same job' : 'no job';
  if (start.role.kind === 'version') return 'new version';
  return start.role.rebuilt === null ? 'new job' : 'rebuilt';
}

function warns({ notes = [], code }: Decision): boolean {
  const printed = [...notes, ...(code?.notes ?? [])];
  return printed.some((note) => note.startsWith('warning: '));
}

function rowsAfter(
  { spec: { sink }, destinations }: StartPlan,
  before: string[],
  results: string[],
): string[] {
  const keepsRows = sink.connector
    ? !ownsRows(sink) && sink.replacesRows === undefined
    : destinations[0].earlier.kind === 'append';
  const rows = keepsRows ? [...before, ...results] : results;
  if (!isUpsert(sink)) return rows;
  if (sink.keyBy.includes('v')) return [...new Set(rows)];
  return [...new Map(rows.map((row) => [row.split(':')[0], row])).values()];
}
