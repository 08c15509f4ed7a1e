/**
 * Iceberg finds a column by its field id, and a source finds it by its name. The two agree only if every schema that
 * the table has had gives each id the name that it has now.
 */

type Type =
  | string
  | { readonly type: 'struct'; readonly fields: readonly Field[] }
  | { readonly type: 'list'; readonly element: Type }
  | { readonly type: 'map'; readonly key: Type; readonly value: Type };

interface Field {
  readonly id: number;
  readonly name: string;
  readonly type: Type;
  /** The value in rows that were written before the field was added. */
  readonly 'initial-default'?: unknown;
}

interface Schema {
  readonly 'schema-id'?: number;
  readonly fields: readonly Field[];
}

/** The names of a field in imported files, which have no ids. */
interface MappedField {
  readonly 'field-id'?: number;
  readonly names: readonly string[];
  readonly fields?: readonly MappedField[];
}

export interface SchemaHistory {
  /** Format version 1 may have only the current one. */
  readonly schema?: Schema;
  readonly schemas?: readonly Schema[];
  readonly 'current-schema-id'?: number;
  readonly properties?: Readonly<Record<string, string>>;
}

/** Why files may not mean what they say, as for `Snapshot.obstacle`. */
export function schemaObstacle(table: SchemaHistory): string | undefined {
  const { schemas = [] } = table;
  const fields = new Map(currentFields(table).map((field) => [field.id, field]));
  // Ids count up from 0.
  if (schemas.some((one) => (one['schema-id'] ?? 0) >= schemas.length))
    return 'no longer lists its earlier schemas, so its columns may have been renamed';
  for (const { name, type, 'initial-default': initial = null } of fields.values()) {
    if (initial !== null)
      return `has a default value for the column ${name} that is not in its files`;
    if (leavesOf(type).includes('variant')) return `has the variant column ${name}`;
  }
  for (const old of schemas.flatMap((one) => allFields(one.fields))) {
    const now = fields.get(old.id);
    if (now?.name !== old.name) return `has renamed or dropped the column ${old.name}`;
    // The other promotions keep every value as it is.
    const [before, after] = [old.type, now.type].map(leavesOf);
    if (before.some((leaf, i) => leaf === 'date' && after[i] !== leaf))
      return `has changed the type of the column ${old.name}`;
  }
  const mapping: MappedField[] = JSON.parse(
    table.properties?.['schema.name-mapping.default'] ?? '[]',
  );
  const [alias] = aliasesIn(mapping, fields);
  return alias === undefined ? undefined : `maps the column ${alias} to another name`;
}

/** In a file, writers escape the characters that Avro does not allow in a name, so that `a b` becomes `a_x20b`. */
export function escapedNameObstacle(table: SchemaHistory): string | undefined {
  const odd = currentFields(table).find(({ name }) => !/^[\p{L}_][\p{L}\p{N}_]*$/u.test(name));
  return odd && `has the column ${odd.name} under another name in its files`;
}

function currentFields(table: SchemaHistory): Field[] {
  const { schemas = [], schema } = table;
  const current = schemas.find((one) => one['schema-id'] === table['current-schema-id']) ?? schema;
  return allFields(current?.fields ?? []);
}

function aliasesIn(mapping: readonly MappedField[], fields: ReadonlyMap<number, Field>): string[] {
  return mapping.flatMap(({ 'field-id': id = -1, names, fields: inner = [] }) => [
    ...names.filter((name) => name !== (fields.get(id)?.name ?? name)),
    ...aliasesIn(inner, fields),
  ]);
}

/** These fields and those of the structs in them. */
function allFields(fields: readonly Field[]): Field[] {
  const inner = fields.flatMap(({ type }) => leavesOf(type));
  return [...fields, ...inner.flatMap((one) => (typeof one === 'string' ? [] : allFields(one)))];
}

/** The primitive types in a type, and the fields of its outermost structs. */
function leavesOf(type: Type): (string | readonly Field[])[] {
  if (typeof type === 'string') return [type];
  if (type.type === 'struct') return [type.fields];
  return type.type === 'list' ? leavesOf(type.element) : [type.key, type.value].flatMap(leavesOf);
}
