/**
 * Tracks where a column of an archive holds strings. DuckDB would parse those as JSON if a later part had that type, and
 * fail, so such a member stays text. A query also gives the type text to a member that has had only nulls or empty lists,
 * and that one may still become JSON. `wider-types.ts` defines the paths of members.
 */
import type { DataType } from '../../job/index.ts';
import { elementsOf, type Field, membersOf } from '../types/row.ts';
import { isList, isObject, leavesOf } from './wider-types.ts';

export class TextMembers {
  readonly #published: ReadonlySet<string>;
  readonly #withValues: Set<string>;
  readonly #withJson = new Set<string>();

  /** @param published the paths at which earlier parts may have strings */
  constructor(published: readonly string[]) {
    this.#published = new Set(published);
    this.#withValues = new Set(published);
  }

  isPublished(path: string): boolean {
    return this.#published.has(path);
  }

  /** `type` tells maps from structs. */
  add(field: Field, type: DataType | undefined, path = ''): void {
    if (field.kind === 'null') return;
    this.addPath(path);
    if (type?.kind === 'string' && field.kind === 'nested') this.#withJson.add(path);
    else if (type?.kind === 'list' && isList(field)) {
      for (const item of elementsOf(field)) this.add(item, type.item, `${path}[]`);
    } else if (type?.kind === 'map' && isObject(field)) {
      this.addPath(`${path}{}`);
      for (const value of membersOf(field).values()) this.add(value, type.value, `${path}[]`);
    } else if (type?.kind === 'struct' && isObject(field)) {
      for (const [name, member] of membersOf(field))
        this.add(member, type.fields.get(name), `${path}.${name}`);
    }
  }

  /** Notes that a member has values. */
  addPath(path: string): void {
    this.#withValues.add(path);
  }

  /** The text members of the column's final type that have no value in any part. */
  emptyIn(type: DataType): string[] {
    return textPaths(type).filter((path) => !this.#withValues.has(path));
  }

  /** Those that take an object or a list as its JSON text. */
  withJsonIn(type: DataType): string[] {
    return textPaths(type).filter((path) => this.#withJson.has(path));
  }
}

export function textPaths(type: DataType): string[] {
  return leavesOf(type).flatMap(([path, leaf]) => (leaf.kind === 'string' ? path : []));
}
