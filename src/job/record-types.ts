import { type FieldTypes, formatType, parseType } from './data-types.ts';
import type { SourceSpec } from './endpoint-specs.ts';

/** The types of the fields of a source's records. A change has its rows in `before` and `after`. */
export function recordTypes({ types = {}, connector }: SourceSpec): FieldTypes {
  if (connector?.options.envelope !== true) return types;
  const fields = Object.entries(types).map(
    ([name, type]) => [name, parseType(type) ?? ({ kind: 'json' } as const)] as const,
  );
  const row = formatType({ kind: 'struct', fields: new Map(fields) });
  return { before: row, after: row };
}
