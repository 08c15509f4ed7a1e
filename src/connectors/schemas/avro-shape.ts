/** Reduces a parsed schema to what the kernel needs (`kernels/avro-rows.ts`). */
import type { AvroShape } from '../../kernels/index.ts';
import type { AvroField, AvroType } from './avro-types.ts';

const OTHER: AvroShape = { kind: 'other' };

type Records = Map<readonly AvroField[], AvroShape>;

export function avroShape(type: AvroType, records: Records = new Map()): AvroShape {
  const logical = type.logical ? type.annotation : undefined;
  switch (type.kind) {
    case 'record':
      return records.get(type.fields) ?? recordShape(type.fields, records);
    case 'union':
      return { kind: 'union', branches: type.branches.map((one) => avroShape(one, records)) };
    case 'array':
      return { kind: 'array', items: avroShape(type.items, records) };
    case 'enum':
      return { kind: 'enum', symbols: type.symbols };
    case 'int':
    case 'long':
      return { kind: type.kind, logicalType: logical?.logicalType ?? '' };
    case 'bytes':
    case 'fixed': {
      if (logical?.logicalType !== 'decimal') return OTHER;
      const { precision, scale, size } = logical;
      return { kind: 'decimal', isFixed: type.kind === 'fixed', precision, scale, size };
    }
    case 'map':
    case 'float':
      return OTHER;
    default:
      return { kind: type.kind };
  }
}

function recordShape(members: readonly AvroField[], records: Records): AvroShape {
  if (new Set(members.map(({ name }) => name)).size < members.length) return OTHER;
  const fields = new Map<string, AvroShape>();
  const shape: AvroShape = { kind: 'record', fields };
  records.set(members, shape);
  for (const { name, type } of members) fields.set(name, avroShape(type, records));
  return shape;
}
