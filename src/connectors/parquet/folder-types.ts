/** Checks that a later file of a folder has the types by which sinks read its values. */
import { fault } from '../../core/index.ts';
import { type DataType, type FieldTypes, parseType, type SourceSpec } from '../../job/index.ts';
import { unambiguous } from '../types/forms.ts';

/** @throws PARQUET_TYPES_DIFFER */
export function checkBoundColumns(source: SourceSpec, file: string, types: FieldTypes): void {
  for (const column of source.boundColumns ?? []) {
    if (!Object.hasOwn(types, column)) continue;
    const [first, found] = [source.types?.[column] ?? 'null', types[column]];
    if (!isMisread(parseType(first), parseType(found), source.typed === true)) continue;
    throw fault('PARQUET_TYPES_DIFFER', { source: file, column, first, found });
  }
}

/** Only base64 and counts of a unit can be taken for something else. Python converts the units of a typed source. */
function isMisread(first: DataType | null, found: DataType | null, isTyped: boolean): boolean {
  if (first === null || found === null || first.kind === 'null' || found.kind === 'null')
    return false;
  if (first.kind === 'list' && found.kind === 'list')
    return isMisread(first.item, found.item, isTyped);
  if (first.kind === 'map' && found.kind === 'map')
    return isMisread(first.key, found.key, isTyped) || isMisread(first.value, found.value, isTyped);
  if (first.kind === 'struct' && found.kind === 'struct') {
    return [...first.fields].some(([name, type]) =>
      isMisread(type, found.fields.get(name) ?? null, isTyped),
    );
  }
  if (first.kind === 'duration' && found.kind === 'duration')
    return !isTyped && first.unit !== found.unit;
  if (first.kind === found.kind) return false;
  return unambiguous(first) !== first || (!isTyped && unambiguous(found) !== found);
}
