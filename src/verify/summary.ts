import type { Verdict } from './verdict.ts';

/** A verdict in one sentence. */
export function summaryOf(verdict: Omit<Verdict, 'proved' | 'summary'>): string {
  const { name, state, exactlyOnce, complete, checks } = verdict;
  const job = `job ${name} (${verdict.job.slice(0, 8)}, ${state})`;
  const refuted = checks.filter(({ outcome }) => outcome === 'refuted');
  if (refuted.length > 0) {
    const [first] = refuted;
    const more = refuted.length > 1 ? ` (and ${refuted.length - 1} more)` : '';
    return `REFUTED: ${job} violates "${first.claim}"${more}: ${first.counterExample}`;
  }
  const proved = checks.filter(({ outcome }) => outcome === 'proved').length;
  const applied = `${proved} of ${checks.length} checks apply`;
  if (isIncomplete(verdict)) {
    return `INCOMPLETE: ${job} has not processed all of its input; its logs show no violation (${applied})`;
  }
  if (checks[0].outcome !== 'proved') return `${job} has not written anything to verify yet`;
  const guarantee = exactlyOnce
    ? "every input's effect is in the output exactly once"
    : 'the at-least-once guarantee holds; duplicates are allowed';
  const what = `${guarantee}${exceptionsOf(verdict)}`;
  if (complete) return `PROVED: ${job}: ${what} (${applied})`;
  if (verdict.endedAtSavepoint)
    return `PROVED: ${job}: ${what}, up to the savepoint at which it was stopped (${applied})`;
  return `PROVED: ${job}: ${what}, so far (${applied}; the job is incomplete)`;
}

/** Whether the job has ended before its input, and without handing it over. */
export function isIncomplete(
  verdict: Pick<Verdict, 'state' | 'complete' | 'endedAtSavepoint'>,
): boolean {
  const { state, complete, endedAtSavepoint } = verdict;
  return !complete && !endedAtSavepoint && (state === 'failed' || state === 'cancelled');
}

function exceptionsOf({ failed, late }: Pick<Verdict, 'failed' | 'late'>): string {
  const records = (count: number): string => (count === 1 ? 'record' : 'records');
  const missing = [
    ...(failed > 0 ? [`${failed} failed ${records(failed)}`] : []),
    ...(late > 0 ? [`${late} late ${records(late)}`] : []),
  ];
  return missing.length === 0 ? '' : `, except for ${missing.join(' and ')}`;
}
