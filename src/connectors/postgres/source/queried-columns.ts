/**
 * A query keeps the columns that it was compiled for. It would read a missing one as null, and is rebuilt for another type.
 * A number may widen up to the type that the user has declared, so declaring it continues a query that cannot be rebuilt.
 */
import { fault } from '../../../core/index.ts';
import { type FieldTypes, parseType } from '../../../job/index.ts';
import type { ColumnMeaning, ColumnMeanings } from '../../connector.ts';
import { failed } from '../../external/errors.ts';
import { START_OVER } from './replication-slot.ts';
import type { CheckedSource } from './source-options.ts';

/** Narrowest first. DuckDB knows them by these names too. */
const INTEGERS = ['int16', 'int32', 'int64'];
/** DuckDB's limit. */
const DECLARED_DIGITS_MAX = 38;

/**
 * @param types of the columns in the rows that are about to be read
 * @param generated the columns among these that are not replicated
 * @throws CONNECTOR_FAILED
 */
export function checkQueriedColumns(
  context: CheckedSource,
  types: FieldTypes,
  generated: readonly string[] = [],
): void {
  for (const [name, type] of Object.entries(context.queriedColumns ?? {})) {
    const refused = (cause: string, remedy: string): Error =>
      failed(context, `the query reads the column ${name}, which ${cause}; ${remedy}`);
    if (!Object.hasOwn(types, name))
      throw refused('has been dropped or renamed', 'correct the query, and run the job again');
    if (!isReadable(context, name, types[name]))
      throw retyped(
        context,
        name,
        { before: type, now: types[name] },
        declarations(context, types),
      );
    if (generated.includes(name))
      throw refused('is generated and therefore not replicated', 'compute it in the query instead');
  }
}

function isReadable(
  { queriedColumns, heldColumns = [] }: CheckedSource,
  name: string,
  now: string,
): boolean {
  const before = queriedColumns?.[name] ?? now;
  if (now === before) return true;
  const held = heldColumns
    .filter((types) => Object.hasOwn(types, name))
    .map((types) => types[name]);
  return (
    isWiderNumber(now, before) && held.every((type) => type === now || isWiderNumber(type, now))
  );
}

/** An integer may become any decimal: the migration fails, and so does the query's conversion, if a value does not fit. */
function isWiderNumber(wide: string, narrow: string): boolean {
  const [now, before] = [parseType(wide), parseType(narrow)];
  const rank = INTEGERS.indexOf(narrow);
  if (now?.kind !== 'decimal') return rank !== -1 && INTEGERS.indexOf(wide) > rank;
  if (now.precision === null || now.precision > DECLARED_DIGITS_MAX) return false;
  if (before?.kind !== 'decimal' || before.precision === null) return rank !== -1;
  const places = (now.scale ?? 0) - (before.scale ?? 0);
  return places >= 0 && now.precision - before.precision >= places;
}

/** The `--types` with which the query could read the table as it is now; undefined if a column has not just widened. */
function declarations(context: CheckedSource, types: FieldTypes): string | undefined {
  const alias = context.url.split('?')[0].split('/').at(-1)?.split('.')[0];
  const entries: string[] = [];
  for (const [name, before] of Object.entries(context.queriedColumns ?? {})) {
    if (!Object.hasOwn(types, name)) return undefined;
    if (types[name] === before) continue;
    if (!isWiderNumber(types[name], before)) return undefined;
    entries.push(`${alias}.${name}=${types[name]}`);
  }
  return entries.join(',');
}

/**
 * The same for a migration that keeps the type of the records, such as from text to an enum. New labels are left to
 * the query, which asks for a rebuild only if it has to sort one.
 * @throws CONNECTOR_FAILED
 */
export function checkQueriedMeanings(context: CheckedSource, current: ColumnMeanings): void {
  const known = context.checked.meanings;
  if (known === undefined) return;
  for (const name of Object.keys(context.queriedColumns ?? {})) {
    const [before, now] = [
      described(known[name], current[name]),
      described(current[name], known[name]),
    ];
    if (before !== now) throw retyped(context, name, { before, now });
  }
}

/** What a query is compiled for. It lists the labels that `other` has too. */
function described(meaning: ColumnMeaning | undefined, other: ColumnMeaning | undefined): string {
  const { kind, size, labels = [] } = meaning ?? {};
  if (kind === 'enum') {
    const shared = labels.filter((label) => other?.labels?.includes(label) ?? true);
    return `enum(${shared.join(', ')})`;
  }
  if (kind === 'char') return `char(${size})`;
  return kind === 'money' || kind === 'citext' ? kind : 'text';
}

function retyped(
  context: CheckedSource,
  name: string,
  { before, now }: { readonly before: string; readonly now: string },
  declaration?: string,
): Error {
  const problem = `the query reads the column ${name}, which has changed its type from ${before} to ${now}`;
  return needsRebuild(context, [[name, now]], problem, declaration);
}

/** For a table that no longer has the key by which a query finds its rows. The rebuilt query takes the new one. */
export function rekeyed(context: CheckedSource, problem: string): Error {
  return needsRebuild(context, Object.entries(context.queriedColumns ?? {}), problem);
}

/** The failure that asks for a rebuild (`job/wider-types.ts`). */
export function needsRebuild(
  { url }: Pick<CheckedSource, 'url'>,
  columns: readonly (readonly [string, string])[],
  problem: string,
  declaration?: string,
): Error {
  const advice = `run the same command again to rebuild the query, or ${START_OVER}`;
  const wider = JSON.stringify({ table: url, columns, problem, declaration });
  const parameters = { url, problem: `${problem}; ${advice}`, wider };
  return fault('CONNECTOR_FAILED', parameters);
}
