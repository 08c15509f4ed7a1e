/** The bytes inside a list or dictionary, for a column that stores it as JSON. */
import { formatType } from '../../job/index.ts';
import { bytesOfText } from '../../kernels/index.ts';
import { elementsOf, type Field, jsonOf, membersOf } from './row.ts';

/** The JSON of a field, in which bytes that Python got from a source with base64 have that form again. */
function withSourceBytes(field: Field): string {
  const { kind, text, type, hint } = field;
  if (type === undefined || hint === undefined) return jsonOf(field);
  if (type.kind === 'binary' && type.encoding === 'utf8' && hint.kind === 'binary') {
    return `"${Buffer.from(bytesOfText(text)).toString('base64')}"`;
  }
  if (kind !== 'nested') return jsonOf(field);
  if (text[0] === '[') return `[${elementsOf(field).map(withSourceBytes).join(', ')}]`;
  const members = Array.from(
    membersOf(field),
    ([name, member]) => `${JSON.stringify(name)}: ${withSourceBytes(member)}`,
  );
  return `{${members.join(', ')}}`;
}

/** The field as a column of JSON or text stores it, without the marks of JSON's null. */
export function asStoredJson(field: Field): Field {
  const { kind, text, type, encoded } = field;
  if (kind === 'nested' && type && type.kind !== 'json' && text.includes('\t'))
    return { ...field, text: text.replaceAll('\t', '') };
  const applies = encoded && type && formatType(type).includes('binary(utf8)');
  return applies ? { ...field, text: withSourceBytes({ ...field, hint: encoded }) } : field;
}
