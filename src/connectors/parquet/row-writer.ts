/**
 * Assembles rows from the definition and repetition levels of their columns (Melnik et al., "Dremel",
 * section 4.3) and writes them as JSON. Lists and maps follow `LogicalTypes.md` of the Parquet format,
 * including its rules for files of older writers.
 */
import type { SchemaElement, SchemaTree } from 'hyparquet';
import type { DataType } from '../../job/index.ts';
import { appendJsonString, ByteSink, bytesOf } from '../../kernels/index.ts';
import type { ArrowLeaf } from './arrow-schema.ts';
import { ColumnCursor } from './column-cursor.ts';
import type { Conversion } from './folder-types.ts';
import { markingField, markingNull } from './json-nulls.ts';
import { appendAscii, logicalTypeOf, valueType, valueWriter } from './json-values.ts';

/** Appends the next value of a field, and moves the cursors of its columns past it. */
type Write = (out: ByteSink) => void;

const QUOTE = 34;
/** Deeper schemas would produce JSON that the engine does not accept. */
const DEPTH_MAX = 100;
/** Well above the limit for a record, which the source checks exactly. */
const ROW_BYTES_MAX = 32 * 1024 * 1024;

/** A column has a type that cannot be read. The message is its path. */
export class VariantColumn extends Error {}

interface Field {
  readonly node: SchemaTree;
  readonly definition: number;
  readonly repetition: number;
  readonly children: readonly Field[];
  readonly columns: readonly ColumnCursor[];
  readonly arrow: ArrowLeaf | undefined;
  readonly conversion: Conversion | undefined;
  /** It is or holds JSON whose null is marked. */
  readonly isMarked: boolean;
}

export interface FieldReader {
  readonly type: DataType;
  readonly write: Write;
}

/** A field at the top level of a file. */
export interface FileField {
  readonly name: string;
  readonly cursors: readonly ColumnCursor[];
  /** Its schema, if it is one column that does not repeat and is not converted. */
  readonly flat: SchemaElement | null;
  /** @throws if its type is not supported */
  readonly reader: () => FieldReader;
}

/** @param leaves what Arrow says about each column @param conversions by column number */
export function fileFields(
  root: SchemaTree,
  leaves: readonly ArrowLeaf[],
  conversions: ReadonlyMap<number, Conversion> = new Map(),
  marksJsonNulls = false,
): FileField[] {
  let number = 0;
  const fieldAt = (path: SchemaTree[], definition: number, repetition: number): Field => {
    if (path.length > DEPTH_MAX) throw new Error(`its schema is nested over ${DEPTH_MAX} deep`);
    const node = path[path.length - 1];
    if (new Set(node.children.map(({ element }) => element.name)).size < node.children.length) {
      throw new Error('two of its columns have the same name');
    }
    const children = node.children.map((child) => {
      const kind = child.element.repetition_type;
      const defined = definition + (kind === 'REQUIRED' ? 0 : 1);
      return fieldAt([...path, child], defined, repetition + (kind === 'REPEATED' ? 1 : 0));
    });
    const isColumn = children.length === 0 && path.length > 1;
    const arrow = isColumn ? leaves[number] : undefined;
    const conversion = isColumn ? conversions.get(number) : undefined;
    const columns = isColumn
      ? [new ColumnCursor(path, definition, number++)]
      : children.flatMap((child) => child.columns);
    const isJson = marksJsonNulls && logicalTypeOf(node.element)?.type === 'JSON';
    const isMarked = isJson || children.some((child) => child.isMarked);
    return { node, definition, repetition, children, columns, arrow, conversion, isMarked };
  };
  return fieldAt([root], 0, 0).children.map((field) => ({
    name: field.node.element.name,
    cursors: field.columns,
    flat:
      field.children.length === 0 && field.repetition === 0 && !field.conversion
        ? field.node.element
        : null,
    reader() {
      const { type, write } = fieldReader(field);
      return { type, write: field.isMarked ? markingField(write) : write };
    },
  }));
}

/** Writes an object with the next value of each field. */
export function objectWriter(fields: readonly { name: string; write: Write }[]): Write {
  const names = fields.map(({ name }, i) =>
    bytesOf(Buffer.from(`${i === 0 ? '' : ','}${JSON.stringify(name)}:`)),
  );
  const writers = fields.map(({ write }) => write);
  return (out) => {
    appendAscii(out, '{');
    for (let i = 0; i < writers.length; i++) {
      out.append(names[i], 0, names[i].bytes.length);
      writers[i](out);
    }
    appendAscii(out, '}');
  };
}

function fieldReader(field: Field): FieldReader {
  const content = contentReader(field);
  const kind = field.node.element.repetition_type;
  if (kind === 'REQUIRED') return content;
  if (kind === 'REPEATED') return listReader(field, content);
  return { type: content.type, write: unlessAbsent(field, content.write, 'null') };
}

function contentReader(field: Field): FieldReader {
  const { node, children, columns, arrow, conversion } = field;
  if (conversion !== undefined)
    return { type: conversion.type, write: (out) => conversion.write(out, columns[0].take()) };
  if (children.length === 0) {
    const [write, [column], own] = [valueWriter(node.element), columns, valueType(node.element)];
    const unit = own.kind === 'int64' ? arrow?.durationUnit : undefined;
    const type: DataType = unit === undefined ? own : { kind: 'duration', unit };
    const next: Write = (out) => write(out, column.take());
    return { type, write: field.isMarked ? markingNull(next) : next };
  }
  const type = logicalTypeOf(node.element)?.type;
  if (type === 'VARIANT') throw new VariantColumn(node.path.join('.'));
  const [entry] = children;
  if (children.length > 1 || entry.node.element.repetition_type !== 'REPEATED') {
    return structReader(field);
  }
  if (type === 'MAP' && entry.children.length === 2) return mapReader(entry);
  if (type !== 'LIST' && type !== 'MAP') return structReader(field);
  const item = isElement(entry, node) ? contentReader(entry) : fieldReader(entry.children[0]);
  return listReader(entry, item);
}

/** Whether the repeated field of a list is the element itself, instead of a wrapper around it. */
function isElement({ node, children }: Field, list: SchemaTree): boolean {
  if (children.length !== 1 || children[0].node.element.repetition_type === 'REPEATED') return true;
  return node.element.name === 'array' || node.element.name === `${list.element.name}_tuple`;
}

function listReader(field: Field, { type, write }: FieldReader): FieldReader {
  return { type: { kind: 'list', item: type }, write: repeated(field, write, '[', ']') };
}

function structReader({ children }: Field): FieldReader {
  const members = children.map((each) => ({ name: each.node.element.name, ...fieldReader(each) }));
  const fields = new Map(members.map(({ name, type }) => [name, type]));
  return { type: { kind: 'struct', fields }, write: objectWriter(members) };
}

/** A key that is not a string becomes the text of its JSON form. */
function mapReader(entry: Field): FieldReader {
  const [key, value] = entry.children.map(fieldReader);
  const text = new ByteSink(256);
  const write: Write = (out) => {
    text.length = 0;
    key.write(text);
    if (text.bytes[0] === QUOTE) out.append(text, 0, text.length);
    else appendJsonString(out, text, 0, text.length);
    appendAscii(out, ':');
    value.write(out);
  };
  const type: DataType = { kind: 'map', key: key.type, value: value.type };
  return { type, write: repeated(entry, write, '{', '}') };
}

function repeated(field: Field, writeElement: Write, open: string, close: string): Write {
  const [first] = field.columns;
  const write: Write = (out) => {
    appendAscii(out, open);
    writeElement(out);
    while (first.repetition === field.repetition) {
      if (out.length > ROW_BYTES_MAX) throw new Error('a row exceeds 16 MiB as JSON');
      appendAscii(out, ',');
      writeElement(out);
    }
    appendAscii(out, close);
  };
  return unlessAbsent(field, write, open + close);
}

function unlessAbsent({ columns, definition }: Field, write: Write, absent: string): Write {
  const [first] = columns;
  return (out) => {
    if (first.definition >= definition) return write(out);
    for (const column of columns) column.skip();
    appendAscii(out, absent);
  };
}
