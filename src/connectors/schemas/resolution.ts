/**
 * What the resolution of Avro and Protobuf have in common. A query takes its columns from one schema, the *reader's*,
 * and each message names the schema that it was written with, the *writer's*.
 *
 * 1. Only the columns that the query reads are resolved, so no other field can fail the job.
 * 2. A field that an earlier writer lacks has its default. One that a later writer lacks has been removed, and its
 *    default would be a wrong value.
 * 3. A field of a row that only an earlier writer has is null, so that the query does not take it for a new one.
 */
import type { SourceTable } from '../../job/index.ts';
import type { DataSchema } from './data-schema.ts';

export interface Resolving extends Pick<SourceTable, 'columns' | 'isChanges' | 'isShared'> {
  /** The writer's schema was registered after the reader's (2). */
  readonly isLater: boolean;
}

/** Its `toJson` may also throw `Unresolvable`. */
export type ResolvedSchema = Pick<DataSchema, 'toJson'>;

/** No message of the writer's schema can give the query its columns. The text says why, and what to do. */
export class Unresolvable extends Error {}

/** Whether to leave out a field of a row that the reader lacks (3). The query may have declared it as a column. */
export function isRetired(name: string, { isLater, isShared, columns }: Resolving): boolean {
  return !isLater && !isShared && !Object.hasOwn(columns, name);
}

/** The fields of a change that have rows. */
export const ROW_FIELDS: readonly string[] = ['before', 'after'];

export function removedField(path: string): Unresolvable {
  return new Unresolvable(
    `no longer has the field ${path}, which the query reads; run the job with --restart and a query for the new schema`,
  );
}

/** Call this if a message has to change for the query. @throws Unresolvable if other steps would see that */
export function checkUnshared({ isShared }: Resolving, path: string): void {
  if (!isShared) return;
  throw new Unresolvable(
    `differs from the query's schema in the field ${path}, and other steps read these messages as they were written; give the query a source of its own`,
  );
}

export function fieldPath(parent: string, name: string): string {
  return parent === '' ? name : `${parent}.${name}`;
}
