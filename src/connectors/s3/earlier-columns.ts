/** Finds the Parquet columns of the objects that earlier runs have stored in a sink's folder. */
import { isFault, mapConcurrent } from '../../core/index.ts';
import { formatType, type SinkSpec } from '../../job/index.ts';
import type { CheckContext } from '../connector.ts';
import { failed } from '../external/errors.ts';
import { type OutputColumn, storedType } from '../parquet/output-schema.ts';
import { ParquetRows, parquetFile } from '../parquet/read-parquet.ts';
import { mapLeaves } from '../types/forms.ts';
import type { Bucket } from './bucket.ts';
import { ObjectInput } from './object-input.ts';
import type { S3Object } from './responses.ts';

/** Each run continues the columns of those before it, so a few are enough even if some ran at the same time. */
const RUNS_READ = 16;
const READS_AT_ONCE = 4;

type Context = CheckContext<unknown, SinkSpec>;

/** @throws CONNECTOR_FAILED if the sink declares another type for one of them */
export async function earlierColumns(
  context: Context,
  bucket: Bucket,
  prefix: string,
): Promise<OutputColumn[]> {
  const types = new Map<string, string>();
  const read = (object: S3Object) => typesOf(context, bucket, object);
  for await (const found of mapConcurrent(latestObjects(bucket, prefix), READS_AT_ONCE, read)) {
    for (const [name, type] of found) {
      if ((types.get(name) ?? 'null') === 'null') types.set(name, type);
    }
  }
  const declared = new Map(Object.entries(context.spec.types ?? {}));
  return Array.from(types, ([name, type]) => {
    const wanted = declared.get(name);
    if (wanted === undefined) return { name, type, isInferred: true };
    if (type === 'null' || asRead(wanted) === type)
      return { name, type: wanted, isInferred: false };
    throw failed(
      context,
      `the column '${name}' has the type ${type} in the objects that are already there, and cannot become ${wanted}; declare that type, or choose another folder`,
    );
  });
}

/** The last object of each recent run, newest first. A run's objects only ever add columns. */
async function* latestObjects(bucket: Bucket, prefix: string): AsyncGenerator<S3Object> {
  const runs = new Map<string, S3Object>();
  for await (const { objects } of bucket.list({ prefix, isDeep: false })) {
    for (const object of objects) {
      const run = /^(.*)-\d+\.parquet$/s.exec(object.key)?.[1];
      if (run !== undefined && object.size > 0) runs.set(run, object);
    }
  }
  const all = [...runs.values()].sort((a, b) => (b.modifiedMs ?? 0) - (a.modifiedMs ?? 0));
  yield* all.slice(0, RUNS_READ);
}

/** Appending needs no permission to read, so an object that cannot be read is only reported. */
async function typesOf(
  context: Context,
  bucket: Bucket,
  object: S3Object,
): Promise<[string, string][]> {
  try {
    const { types } = await ParquetRows.open(
      parquetFile(new ObjectInput(bucket, object), object.size),
    );
    return Object.entries(types);
  } catch (error) {
    if (!isFault(error, 'CONNECTOR_FAILED') && !isFault(error, 'PARQUET_UNREADABLE')) throw error;
    context.note(`the new objects may get other column types than ${object.key}: ${error.message}`);
    return [];
  }
}

/** The type that a reader finds for a column of the declared one. */
function asRead(declared: string): string {
  const { type } = storedType(declared);
  return formatType(
    mapLeaves(type, (leaf) => (leaf.kind === 'binary' ? { ...leaf, encoding: 'base64' } : leaf)),
  );
}
