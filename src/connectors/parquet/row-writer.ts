/**
 * Assembles rows from the definition and repetition levels of their columns (Melnik et al., "Dremel",
 * section 4.3) and writes them as JSON. Lists and maps follow `LogicalTypes.md` of the Parquet format,
 * including its rules for files of older writers.
 */
import type { SchemaTree } from 'hyparquet';
import { appendJsonString, ByteSink, bytesOf } from '../../kernels/index.ts';
import { ColumnCursor } from './column-cursor.ts';
import { appendAscii, logicalTypeOf, valueWriter } from './json-values.ts';

/** Appends the next value of a field, and moves the cursors of its columns past it. */
type Write = (out: ByteSink) => void;

const QUOTE = 34;
/** Deeper schemas would produce JSON that the engine does not accept. */
const DEPTH_MAX = 100;
/** Well above the limit for a record, which the source checks exactly. */
const ROW_BYTES_MAX = 32 * 1024 * 1024;

interface Field {
  readonly node: SchemaTree;
  readonly definition: number;
  readonly repetition: number;
  readonly children: readonly Field[];
  readonly columns: readonly ColumnCursor[];
}

export interface RowWriter {
  /** In the order of the column chunks of a row group. */
  readonly columns: readonly ColumnCursor[];
  readonly write: Write;
}

export function rowWriter(root: SchemaTree): RowWriter {
  const field = fieldAt([root], 0, 0);
  return { columns: field.columns, write: structWriter(field) };
}

function fieldAt(path: SchemaTree[], definition: number, repetition: number): Field {
  if (path.length > DEPTH_MAX) throw new Error(`its schema is nested over ${DEPTH_MAX} deep`);
  const node = path[path.length - 1];
  const children = node.children.map((child) => {
    const kind = child.element.repetition_type;
    const defined = definition + (kind === 'REQUIRED' ? 0 : 1);
    return fieldAt([...path, child], defined, repetition + (kind === 'REPEATED' ? 1 : 0));
  });
  const isColumn = children.length === 0 && path.length > 1;
  const columns = isColumn
    ? [new ColumnCursor(path, definition)]
    : children.flatMap((child) => child.columns);
  return { node, definition, repetition, children, columns };
}

function fieldWriter(field: Field): Write {
  const write = contentWriter(field);
  const kind = field.node.element.repetition_type;
  if (kind === 'REQUIRED') return write;
  return kind === 'REPEATED'
    ? repeated(field, write, '[', ']')
    : unlessAbsent(field, write, 'null');
}

function contentWriter(field: Field): Write {
  const { node, children, columns } = field;
  if (children.length === 0) {
    const [write, [column]] = [valueWriter(node.element), columns];
    return (out) => write(out, column.take());
  }
  const type = logicalTypeOf(node.element)?.type;
  if (type === 'VARIANT') {
    throw new Error(`the column ${node.path.join('.')} is a VARIANT; cast it to JSON`);
  }
  const [entry] = children;
  if (children.length > 1 || entry.node.element.repetition_type !== 'REPEATED') {
    return structWriter(field);
  }
  if (type === 'MAP' && entry.children.length === 2) {
    return repeated(entry, entryWriter(entry), '{', '}');
  }
  if (type !== 'LIST' && type !== 'MAP') return structWriter(field);
  const element = isElement(entry, node) ? contentWriter(entry) : fieldWriter(entry.children[0]);
  return repeated(entry, element, '[', ']');
}

/** Whether the repeated field of a list is the element itself, instead of a wrapper around it. */
function isElement({ node, children }: Field, list: SchemaTree): boolean {
  if (children.length !== 1 || children[0].node.element.repetition_type === 'REPEATED') return true;
  return node.element.name === 'array' || node.element.name === `${list.element.name}_tuple`;
}

function structWriter({ children }: Field): Write {
  const names = children.map(({ node }, i) =>
    bytesOf(Buffer.from(`${i === 0 ? '' : ','}${JSON.stringify(node.element.name)}:`)),
  );
  const unique = new Set(children.map(({ node }) => node.element.name));
  if (unique.size < children.length) throw new Error('two of its columns have the same name');
  const writers = children.map(fieldWriter);
  return (out) => {
    appendAscii(out, '{');
    for (let i = 0; i < writers.length; i++) {
      out.append(names[i], 0, names[i].bytes.length);
      writers[i](out);
    }
    appendAscii(out, '}');
  };
}

/** A key that is not a string becomes the text of its JSON form. */
function entryWriter({ children }: Field): Write {
  const [writeKey, writeValue] = children.map(fieldWriter);
  const key = new ByteSink(256);
  return (out) => {
    key.length = 0;
    writeKey(key);
    if (key.bytes[0] === QUOTE) out.append(key, 0, key.length);
    else appendJsonString(out, key, 0, key.length);
    appendAscii(out, ':');
    writeValue(out);
  };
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
