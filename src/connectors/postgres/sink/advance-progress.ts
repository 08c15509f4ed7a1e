/** Advances the progress rows of a whole group, and reads the owners of its tables, with one statement. */
import type { Advanced, ProgressStep } from '../../sql/sql-table.ts';
import type { Connection } from '../client/connection.ts';

/**
 * Rows are locked in the order of `steps`, and the owners' rows last. A job that takes the tables over uses the same order,
 * so the two do not deadlock.
 * @param progress the quoted name of the progress table
 */
export function advanceProgress(
  connection: Connection,
  progress: string,
  steps: readonly ProgressStep[],
): Promise<Advanced[]> {
  return connection.query<Advanced>(
    `WITH locked AS (
       SELECT step.* FROM unnest($1::text[], $2::bigint[], $3::bigint[], $4::bigint[], $5::text[])
           WITH ORDINALITY AS step (writer, epoch, start, next, owner_row, place)
         JOIN ${progress} known ON (known.writer, known.epoch, known.delivered) = (step.writer, step.epoch, start)
       ORDER BY place FOR NO KEY UPDATE OF known),
     advanced AS (
       UPDATE ${progress} known SET delivered = next FROM locked WHERE known.writer = locked.writer RETURNING locked.*)
     SELECT writer, (SELECT job FROM ${progress} WHERE writer = owner_row FOR SHARE) AS owner
     FROM (SELECT * FROM advanced ORDER BY place) AS ordered`,
    [
      steps.map(({ writer }) => writer),
      steps.map(({ epoch }) => epoch),
      steps.map(({ from }) => from),
      steps.map(({ to }) => to),
      steps.map(({ ownerRow }) => ownerRow),
    ],
  );
}
