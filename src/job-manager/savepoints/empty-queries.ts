/** Warns of the results of a restored job that will lack the input from before its savepoint. */
import { type JobSpec, sinkSpecs } from '../../job/index.ts';

const REMEDY = 'to include the earlier input, start over with --restart and without --from';

/** Warns of each new query and each new maintained table, unless a `given` warning already names that table. */
export function warningsOfEmptyQueries(
  saved: JobSpec,
  spec: JobSpec,
  given: readonly string[],
): string[] {
  const before = saved.queries ?? [];
  const now = spec.queries ?? [];
  const renamed = before.filter((old) => now.every(({ step }) => step !== old.step));
  const added = now.filter(
    ({ step, digest }) =>
      before.every((old) => old.step !== step) && renamed.every((old) => old.digest !== digest),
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
