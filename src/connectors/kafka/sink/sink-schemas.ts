/** The schemas with which a sink encodes keys and values: the latest versions of its topic's subjects at submission. */
import { isFault, reasonOf, unlistedWarning, type Warning } from '../../../core/index.ts';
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
export type Schemas = Partial<Record<Part, { readonly id: number; readonly schema: Encoding }>>;

/** Loads the libraries that the options ask for, so that a broken installation shows before any request. */
export function preloadSchemaLibraries({ keyFormat, valueFormat }: KafkaSinkOptions): void {
  const formats = [keyFormat, valueFormat];
  if (formats.includes('protobuf') || formats.includes('json-schema')) schemaLibraries();
}

/** For submission. */
export async function checkSchemas(context: Context, topic: string): Promise<SchemaIds> {
  const ids: SchemaIds = {};
  for (const part of PARTS) {
    if (formatsOf(context.options, 'text')[part] !== 'schema') continue;
    const subject = `${topic}-${part}`;
    const latest = await new SchemaRegistry(context).latest(subject);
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

/** Consumers that use the registry cannot read plain keys. An explicit `keyFormat` is the user's decision. */
export async function warningOfPlainKeys(context: Context, topic: string): Promise<Warning | null> {
  const { options } = context;
  if (options.keyFormat !== undefined || formatsOf(options, 'text').value !== 'schema') return null;
  const subject = `${topic}-key`;
  const latest = await new SchemaRegistry(context).latest(subject, { isOptional: true });
  if (latest === null) return null;
  const remedy = latest.format === null ? '' : `to ${latest.format} to use its schema, or `;
  return unlistedWarning(
    `the registry has the subject ${subject}, but keys are written as plain text; set keyFormat ${remedy}to text to keep them plain`,
  );
}

export async function loadSchemas(context: Context, ids: SchemaIds): Promise<Schemas> {
  const schemas: Schemas = {};
  for (const part of PARTS) {
    const id = ids[part];
    if (id === undefined) continue;
    try {
      schemas[part] = { id, schema: await load(context, part, id) };
    } catch (error) {
      if (isFault(error)) throw error;
      const problem = `cannot write ${part}s with the schema ${id} (${reasonOf(error)})`;
      throw failed(context, `${problem}; correct the options or the registry`, error);
    }
  }
  return schemas;
}

async function load(context: Context, part: Part, id: number): Promise<Encoding> {
  const registered = await new SchemaRegistry(context).schema(id);
  if (registered === null) {
    throw failed(context, `schema ${id} is no longer in the registry; restore it`);
  }
  const { format, text } = registered;
  const references = await registered.references();
  const message = context.options[`${part}Message`];
  if (format === 'protobuf') return new ProtobufSchema(text, references, message);
  if (message !== undefined) throw new Error(`${part}Message is only for Protobuf`);
  if (format === null) throw new Error('it is not Avro, Protobuf or JSON Schema');
  return new (format === 'avro' ? AvroSchema : JsonSchemaWriter)(text, references);
}
