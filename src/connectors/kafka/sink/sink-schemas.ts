/** The schemas with which a sink encodes keys and values: the latest versions of its topic's subjects at submission. */
import { isFault, reasonOf } from '../../../core/index.ts';
import { failed } from '../../external/errors.ts';
import { AvroSchema } from '../../schemas/avro-schema.ts';
import type { DataSchema } from '../../schemas/data-schema.ts';
import { JsonSchemaWriter } from '../../schemas/json-schema.ts';
import { schemaLibraries } from '../../schemas/load-schemas.ts';
import { ProtobufSchema } from '../../schemas/protobuf-schema.ts';
import { formatsOf, type KafkaSinkOptions } from '../client/options.ts';
import { SchemaRegistry } from '../client/schema-registry.ts';
import type { Context as CommonContext } from '../client/security.ts';
import type { Part } from '../client/wire-format.ts';

const PARTS = ['key', 'value'] as const;

type Context = CommonContext & { readonly options: KafkaSinkOptions };
type Encoding = Pick<DataSchema, 'fromJson' | 'shape'>;

export type SchemaIds = Partial<Record<Part, number>>;
export type Schemas = Partial<Record<Part, Loaded & { readonly id: number }>>;

interface Loaded {
  readonly schema: Encoding;
  /** It describes an object with fields, rather than a single value. */
  readonly hasFields: boolean;
}

/** Loads the libraries that the options ask for, so that a broken installation shows before any request. */
export function preloadSchemaLibraries({ keyFormat, valueFormat }: KafkaSinkOptions): void {
  const formats = [keyFormat, valueFormat];
  if (formats.includes('protobuf') || formats.includes('json-schema')) schemaLibraries();
}

/** For submission. */
export async function checkSchemas(context: Context, topic: string): Promise<SchemaIds> {
  const ids: SchemaIds = {};
  for (const part of PARTS) {
    const formats = formatsOf(context.options, 'text');
    // Without `keyFormat`, keys use their subject if it exists, because consumers would fail on plain ones.
    const isOptional = part === 'key' && context.options.keyFormat === undefined;
    if (formats[isOptional ? 'value' : part] !== 'schema') continue;
    const subject = `${topic}-${part}`;
    const latest = await new SchemaRegistry(context).latest(subject, { isOptional });
    if (latest === null && isOptional) continue;
    if (latest === null) {
      throw failed(context, `the registry has no subject ${subject}; register its schema`);
    }
    const wanted = context.options[`${part}Format`];
    if (wanted !== undefined && wanted !== latest.format) {
      const problem = `the subject ${subject} has the format ${latest.format ?? 'of a plug-in'}`;
      throw failed(context, `${problem}, not ${wanted}; correct ${part}Format`);
    }
    ids[part] = latest.id;
  }
  await loadSchemas(context, ids);
  return ids;
}

export async function loadSchemas(context: Context, ids: SchemaIds): Promise<Schemas> {
  const schemas: Schemas = {};
  for (const part of PARTS) {
    const id = ids[part];
    if (id === undefined) continue;
    try {
      schemas[part] = { id, ...(await load(context, part, id)) };
    } catch (error) {
      if (isFault(error)) throw error;
      const problem = `cannot write ${part}s with the schema ${id} (${reasonOf(error)})`;
      throw failed(context, `${problem}; correct the options or the registry`, error);
    }
  }
  return schemas;
}

async function load(context: Context, part: Part, id: number): Promise<Loaded> {
  const registered = await new SchemaRegistry(context).schema(id);
  if (registered === null) {
    throw failed(context, `schema ${id} is no longer in the registry; restore it`);
  }
  const { format, text } = registered;
  const references = await registered.references();
  const message = context.options[`${part}Message`];
  if (format === 'protobuf')
    return { schema: new ProtobufSchema(text, references, message), hasFields: true };
  if (message !== undefined) throw new Error(`${part}Message is only for Protobuf`);
  if (format === null) throw new Error('it is not Avro, Protobuf or JSON Schema');
  const schema = new (format === 'avro' ? AvroSchema : JsonSchemaWriter)(text, references);
  const { type, properties } = JSON.parse(text);
  return { schema, hasFields: type === 'record' || type === 'object' || properties !== undefined };
}
