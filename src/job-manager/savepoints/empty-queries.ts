/** The results of a query that miss the input before a savepoint. */
import { type JobSpec, sinkSpecs } from '../../job/index.ts';

const REMEDY = 'to include the earlier input, start over with --restart and without --from';

/** For the queries that `saved` does not have, and for the tables that it does not maintain, unless a `given` warning has them. */
export function warningsOfEmptyQueries(
  saved: JobSpec,
  spec: JobSpec,
  given: readonly string[],
): string[] {
  const [before, now] = [saved.queries ?? [], spec.queries ?? []];
  const renamed = before.filter((one) => now.every(({ step }) => step !== one.step));
  const added = now.filter(
    ({ step, digest }) =>
      before.every((one) => one.step !== step) && renamed.every((one) => one.digest !== digest),
  );
  const tables = sinkSpecs(spec)
    .filter((sink) => sink.isMaintained && sinkSpecs(saved).every(({ file }) => file !== sink.file))
    .filter(({ file }) => !given.some((warning) => warning.startsWith(`warning: ${file} `)));
  return [
    ...added.map(
      ({ step }) =>
        `warning: the query ${step} is new and starts empty, so its results lack what was read before the savepoint; ${REMEDY}`,
    ),
    ...tables.map(
      ({ file }) =>
        `warning: ${file} is new, and gets only the rows that change after the savepoint; ${REMEDY}`,
    ),
  ];
}
