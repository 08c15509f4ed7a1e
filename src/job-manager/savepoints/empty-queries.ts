/** Finds the results of a restored job that would lack the input from before its savepoint. */
import type { SubmitRequest } from '../../api/index.ts';
import type { JobSpec } from '../../job/index.ts';
import { dependsOnEarlierRows } from '../runs/row-holders.ts';

const REMEDY =
  'pass --keep-state to accept that, or start over with --restart and without --from to include the earlier input';

/** Describes each new stateful query, unless the user has accepted that it starts empty. */
export function emptyResults(
  saved: JobSpec,
  spec: JobSpec,
  { keepState, dropState = [] }: Pick<SubmitRequest, 'keepState' | 'dropState'>,
): string[] {
  if (keepState) return [];
  const before = saved.queries ?? [];
  const now = spec.queries ?? [];
  const renamed = before.filter((old) => now.every(({ step }) => step !== old.step));
  const added = now
    .filter((query) => dependsOnEarlierRows(spec, query) && !dropState.includes(query.step))
    .filter(({ step }) => before.every((old) => old.step !== step))
    .filter(({ digest }) => renamed.every((old) => old.digest !== digest));
  return added.map(
    ({ step }) =>
      `the query ${step} is new and would start empty, so its results would lack what was read before the savepoint; ${REMEDY}`,
  );
}
