/** What `rainstorm verify --source` says. It has the members of a `Verdict` that apply to it. */
import type { StoredView } from '../job/index.ts';
import type { DifferingRow, RowComparison } from './compare-rows.ts';
import type { Check, Verdict } from './verdict.ts';

/** The comparison of one sink, whose name or URL is its `id`. */
export interface TableCheck extends Omit<Check, 'id'> {
  readonly id: string;
  readonly table: string;
  readonly view: string | null;
  /** The LSN at which both were read. */
  readonly commit: string | null;
  readonly differences: readonly DifferingRow[];
}

export interface SourceVerdict
  extends Pick<Verdict, 'job' | 'name' | 'state' | 'proved' | 'summary'> {
  readonly checks: readonly TableCheck[];
}

const OPEN_ORDER =
  'the view depends on an order of rows; if its ORDER BY is missing or has ties, both results may be right';

type Subject = Pick<TableCheck, 'id' | 'table' | 'view'>;

export function comparedTable(
  subject: Subject,
  commit: string,
  { viewRows, tableRows, differing, listed }: RowComparison,
  { latitudes }: StoredView,
): TableCheck {
  const [first] = listed;
  const unlisted = differing - listed.reduce((sum, { copies }) => sum + copies, 0);
  const notes = unlisted > 0 ? [`${unlisted} more rows differ`] : [];
  if (differing > 0 && latitudes.includes('order')) notes.push(OPEN_ORDER);
  return {
    ...subject,
    claim: `equals the view ${subject.view} at ${commit}`,
    outcome: differing === 0 ? 'proved' : 'refuted',
    examined: { viewRows, tableRows },
    violations: differing,
    counterExample: first ? `only in the ${first.onlyIn}: ${JSON.stringify(first.row)}` : null,
    notes,
    commit,
    differences: listed,
  };
}

export function skippedTable(subject: Subject, reason: string): TableCheck {
  return {
    ...subject,
    claim: 'equals a view',
    outcome: 'skipped',
    examined: {},
    violations: 0,
    counterExample: null,
    notes: [reason],
    commit: null,
    differences: [],
  };
}

export function sourceVerdict(
  job: Pick<Verdict, 'job' | 'name' | 'state'>,
  checks: readonly TableCheck[],
): SourceVerdict {
  const compared = checks.filter(({ outcome }) => outcome !== 'skipped');
  const refuted = compared.filter(({ outcome }) => outcome === 'refuted');
  const subjects = (refuted.length > 0 ? refuted : compared).map(({ id }) => id).join(', ');
  const [equal, differ] =
    (refuted.length || compared.length) === 1
      ? ['equals its view', 'differs from its view']
      : ['equal their views', 'differ from their views'];
  const summary = `${job.name}: ${subjects} ${refuted.length > 0 ? differ : equal}`;
  return { ...job, proved: refuted.length === 0, checks, summary };
}
