/**
 * Writes the SQL that gives the name of a materialized view to a reader view, and the SQL that undoes it.
 *
 * 1. The table's owner, who is the job's user, owns the reader view, so that the job can migrate it.
 * 2. A copied index is never unique. The job may write the rows of one commit in any order.
 * 3. PostgreSQL binds a view to the OIDs of its inputs, so the plain views above are bound again.
 */
import { present } from '../../core/index.ts';
import { quoteName, quoteRelation } from '../session.ts';
import { fittingName, liveTableOf } from './materialized-views.ts';
import type { SwitchFacts } from './switch-facts.ts';
import { creation, granting } from './view-properties.ts';

/** The indexes come first, one by one. A transaction that locked several tables could deadlock with the job. */
export function switchSql(views: readonly SwitchFacts[]): string {
  const indexes = views.flatMap(indexCopies).map((statement) => `${statement};\n`);
  return indexes.join('') + transaction(views.map(switchOf));
}

/** What the switch cannot carry over. `kept` has the OIDs of all switched views. */
export function notesOnSwitch(
  views: readonly SwitchFacts[],
  kept: ReadonlySet<number | null>,
): string[] {
  const notes: string[] = [];
  for (const { view, definition, dependents, retyped } of views) {
    for (const dependent of dependents) {
      if (dependent.rebinding !== null || kept.has(dependent.view)) continue;
      notes.push(
        `the ${dependent.name} will keep using ${definition}; create it again after the switch`,
      );
    }
    if (retyped.length === 0) continue;
    const problem = `readers of ${view.table} will get another type or collation for ${retyped.join(', ')}`;
    notes.push(`${problem}; to keep them, run the job with --refresh server`);
  }
  return notes;
}

/** Why the undo could not drop the reader view of one of these switched views; null if it can. */
export function undoProblem(views: readonly SwitchFacts[]): string | null {
  for (const { view, definition, dependents } of views) {
    const bound = dependents.find(({ rebinding }) => rebinding === null);
    if (bound === undefined) continue;
    const problem = `the ${bound.name} uses the reader view ${view.table}, which the undo drops`;
    return `${problem}; first drop it, or create it again over ${definition}`;
  }
  return null;
}

/** An inner view has fewer inputs than one that reads it, and is refreshed first. */
export function undoSql(views: readonly SwitchFacts[]): string {
  const ordered = views.toSorted((a, b) => a.view.inputs.length - b.view.inputs.length);
  return transaction([ordered.flatMap(refreshOf), ...ordered.map(undoOf)]);
}

export function commentedOut(text: string): string {
  return text.replace(/^(?=.)/gm, '-- ');
}

function transaction(paragraphs: readonly (readonly string[])[]): string {
  const all = [['BEGIN'], ...paragraphs, ['COMMIT']].filter(({ length }) => length > 0);
  return all.map((statements) => `${statements.join(';\n')};`).join('\n\n');
}

function indexCopies({ view, indexes }: SwitchFacts): string[] {
  const table = quoteRelation(liveTableOf(view));
  return indexes.map(
    ({ name, clause }) =>
      `CREATE INDEX ${quoteName(fittingName(`live_${name}`))} ON ${table} ${clause}`,
  );
}

function switchOf(facts: SwitchFacts): string[] {
  const { view, definition, properties, markedComment, tableOwner } = facts;
  const owner = present(tableOwner, 'only a view with a table is switched');
  const selection = { table: liveTableOf(view), columns: columnsOf(facts) };
  return [
    `ALTER MATERIALIZED VIEW ${quoteRelation(view)} RENAME TO ${quoteName(definition)}`,
    ...creation({ ...properties, owner, comment: markedComment }, selection),
    ...rebindings(facts),
  ];
}

function refreshOf({ view, definition, isMaterialized }: SwitchFacts): string[] {
  const name = quoteRelation({ ...view, table: definition });
  return isMaterialized ? [`REFRESH MATERIALIZED VIEW ${name}`] : [];
}

/** A definition that a migration has created again has none of the readers' grants. */
function undoOf(facts: SwitchFacts): string[] {
  const { view, definition, isMaterialized, properties } = facts;
  const retired = fittingName(`${view.table}_retired`);
  const kind = isMaterialized ? 'MATERIALIZED VIEW' : 'VIEW';
  return [
    `ALTER VIEW ${quoteRelation(view)} RENAME TO ${quoteName(retired)}`,
    `ALTER ${kind} ${quoteRelation({ ...view, table: definition })} RENAME TO ${quoteName(view.table)}`,
    ...granting(properties, columnsOf(facts)),
    ...rebindings(facts),
    `DROP VIEW ${quoteRelation({ ...view, table: retired })}`,
  ];
}

function rebindings({ dependents }: SwitchFacts): string[] {
  return dependents.flatMap(({ rebinding }) => rebinding ?? []);
}

function columnsOf({ properties }: SwitchFacts): string[] {
  return properties.columns.map(({ name }) => name);
}
