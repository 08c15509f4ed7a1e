/** `SqlTable.advance` for a database in which a statement costs no round trip, so that each row can have its own. */
import type { Advanced, ProgressStep, SqlTable } from './sql-table.ts';

export async function advanceEach(
  table: Pick<SqlTable, 'query' | 'progress'>,
  steps: readonly ProgressStep[],
): Promise<Advanced[]> {
  const advanced: Advanced[] = [];
  for (const { writer, epoch, from, to, ownerRow } of steps) {
    const [row] = await table.query(
      `UPDATE ${table.progress} SET delivered = $4 WHERE writer = $1 AND epoch = $2 AND delivered = $3
       RETURNING (SELECT job FROM ${table.progress} AS owners WHERE owners.writer = $5) AS owner`,
      [writer, epoch, from, to, ownerRow ?? ''],
    );
    if (row !== undefined) advanced.push({ writer, owner: row.owner as string | null });
  }
  return advanced;
}
