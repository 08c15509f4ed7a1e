/**
 * Reports the triggers, rules, policies and publications ("objects") that could spoil a sink's table.
 * It runs at submission, and again whenever a running sink finds that the table has been altered.
 *
 * `object-problems.ts` judges the objects. An obstacle, such as a trigger that overwrites a mirrored
 * column, stops the job. A note is only a warning.
 */
import { warning, warningLine } from '../../../core/index.ts';
import type { SinkSpec } from '../../../job/index.ts';
import type { CheckContext, ConnectorContext } from '../../connector.ts';
import { failed } from '../../external/errors.ts';
import type { TableFindings } from '../../sql/table-findings.ts';
import { keyColumns } from '../../sql/table-settings.ts';
import type { TableName } from '../client/address.ts';
import { holds, type TableDefinition } from '../client/catalog.ts';
import type { Connection } from '../client/connection.ts';
import { inheritedRowsProblem } from './inherited-rows.ts';
import {
  deletionProblem,
  objectNotes,
  objectProblems,
  publicationProblem,
  type Writing,
} from './object-problems.ts';
import { mayAlterOwn } from './own-table.ts';
import { readObjects, type TableObjects } from './table-objects.ts';

type Context = ConnectorContext<unknown, SinkSpec> & { readonly checked?: TableFindings };
type Inspected = Pick<TableFindings, 'obstacles' | 'deletionProblem' | 'objectNotes'>;

/** Whether the table must equal the results, as a mirror or the table of a changing query must. */
export function isExact({ apply, isMaintained }: SinkSpec): boolean {
  return apply === true || isMaintained === true;
}

/** A rebuild accepts a table that the server may not write. The job reports it as stale, and its other views continue. */
export function mayBeStale({ spec, isRebuild }: CheckContext<unknown, SinkSpec>): boolean {
  return spec.isServerView === true && isRebuild === true;
}

export async function inspectAtSubmission(
  context: CheckContext<unknown, SinkSpec>,
  connection: Connection,
  table: TableDefinition,
): Promise<Inspected> {
  const found = await readObjects(connection, table);
  // The sink gives its own table a replica identity when it needs one.
  const objects = (await mayAlterOwn(connection, table)) ? { ...found, unidentified: null } : found;
  const writing = writingOf(context, []);
  const obstacles = objectProblems(objects, writing);
  const published = writing.isExact ? publicationProblem(objects) : null;
  if (published !== null) obstacles.push(published);
  const notes = writing.isExact ? [] : objectNotes(objects);
  for (const object of notes)
    context.note(warningLine(warning('OBJECT_ACTS_ON_ROWS', { url: context.url, object })));
  const undeletable =
    obstacles.length === 0 ? await whyUndeletable(context, connection, table, objects) : null;
  return {
    ...(obstacles.length > 0 && { obstacles }),
    ...(undeletable !== null && { deletionProblem: undeletable }),
    ...(notes.length > 0 && { objectNotes: notes }),
  };
}

/**
 * Fails at the first obstacle, and warns of objects that are new since submission.
 * @param others the other tables that the sink's transactions write
 * @throws CONNECTOR_FAILED
 */
export async function inspectWhileRunning(
  context: Context,
  objects: TableObjects,
  others: readonly TableName[],
): Promise<void> {
  const writing = writingOf(context, others);
  const [problem] = objectProblems(objects, writing);
  if (problem !== undefined) throw failed(context, `${problem}; then run the job again`);
  if (writing.isExact) return;
  for (const object of objectNotes(objects)) {
    // The user has seen these at submission.
    if (context.checked?.objectNotes?.includes(object)) continue;
    const message = warning('OBJECT_ACTS_ON_ROWS', { url: context.url, object });
    await context.warn?.({ topic: `${context.id} ${object}`, message });
  }
}

function writingOf(context: Context, others: readonly TableName[]): Writing {
  const { spec, checked } = context;
  const typed = spec.mirrored?.columns ?? checked?.declared ?? [];
  const columns = spec.resultColumns ?? typed.map(([name]) => name);
  return { isExact: isExact(spec), keys: keyColumns(context), columns, others };
}

/** Why the table's rows cannot be replaced; null if nothing shows that. */
async function whyUndeletable(
  context: CheckContext<unknown, SinkSpec>,
  connection: Connection,
  table: TableDefinition,
  objects: TableObjects,
): Promise<string | null> {
  const mayDelete = await holds(connection, "has_table_privilege($1::oid, 'DELETE')", [table.oid]);
  if (!mayDelete && !mayBeStale(context))
    return 'the user lacks the DELETE privilege on the table; grant it';
  const mayRead = await holds(connection, "has_table_privilege($1::oid, 'SELECT')", [table.oid]);
  return deletionProblem(objects) ?? (mayRead ? inheritedRowsProblem(connection, table) : null);
}
