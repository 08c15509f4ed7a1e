/**
 * What pandas and Arrow record beside the schema of a file. Tools that rewrite a file often keep metadata that no longer
 * fits it. Such metadata is ignored, as pyarrow does; the columns are complete without it.
 */
import type { FileMetaData } from 'hyparquet';
import * as z from 'zod';
import { type ArrowLeaf, arrowLeaves } from './arrow-schema.ts';

/** Lists the columns that `canWiden` (`output-schema.ts`), for a later run that appends to the same folder. */
export const WIDENING_KEY = 'rainstorm:can-widen';
/** Likewise for `largeIntegers`, with the `name` and the `paths` of each column. */
export const LARGE_INTEGERS_KEY = 'rainstorm:large-integers';
/** Likewise for `jsonAsText`, with a `JsonLeaf` for each path. */
export const JSON_AS_TEXT_KEY = 'rainstorm:json-as-text';

/** A Parquet column of text that holds JSON. */
export interface JsonLeaf {
  /** Of its top-level field. */
  readonly name: string;
  readonly path: string;
  /** Among the leaves of that field. */
  readonly index: number;
}

/** An index of evenly spaced integers, which pandas stores only here. */
export interface RangeIndex {
  readonly name: string;
  readonly start: bigint;
  readonly step: bigint;
}

export interface WriterMetadata {
  /** By column number; empty without an Arrow schema. */
  readonly leaves: readonly ArrowLeaf[];
  /** Only those with a name. pandas gives every other frame one that just counts its rows. */
  readonly indexes: readonly RangeIndex[];
  /** By field name. fastparquet writes no Arrow schema. */
  readonly zones: ReadonlyMap<string, string>;
  /** The frequency of each field that holds the ordinals of pandas periods. */
  readonly periods: ReadonlyMap<string, string>;
  readonly widening: readonly string[];
  readonly largeIntegers: ReadonlyMap<string, readonly string[]>;
  readonly jsonAsText: readonly JsonLeaf[];
}

export const NO_METADATA: WriterMetadata = {
  leaves: [],
  indexes: [],
  zones: new Map(),
  periods: new Map(),
  widening: [],
  largeIntegers: new Map(),
  jsonAsText: [],
};

export function writerMetadata(file: FileMetaData): WriterMetadata {
  const stored = <T>(key: string, parse: (text: string) => T): T | undefined => {
    const text = file.key_value_metadata?.find((entry) => entry.key === key)?.value;
    try {
      return text === undefined ? undefined : parse(text);
    } catch (error) {
      if (error instanceof RangeError || error instanceof SyntaxError) return undefined;
      throw error;
    }
  };
  const leaves = stored('ARROW:schema', arrowLeaves) ?? [];
  const columns = file.schema.filter(({ type }) => type !== undefined).length;
  const pandas = stored('pandas', (text) => JSON.parse(quoteBounds(text)));
  const integer = z
    .string()
    .regex(/^-?\d+$/)
    .transform(BigInt);
  const range = z.object({ name: z.string(), start: integer, stop: integer, step: integer });
  const zoned = z.object({ name: z.string(), metadata: z.object({ timezone: z.string() }) });
  const indexes = matching(pandas?.index_columns, range).filter(({ start, stop, step }) => {
    return step !== 0n && (stop - start + step + (step > 0 ? -1n : 1n)) / step === file.num_rows;
  });
  const zones = matching(pandas?.columns, zoned);
  const period = z.object({ name: z.string(), numpy_type: z.string().startsWith('period[') });
  const periods = matching(pandas?.columns, period);
  const columnPaths = z.object({ name: z.string(), paths: z.array(z.string()) });
  const jsonLeaf = z.object({ name: z.string(), path: z.string(), index: z.int() });
  const large = matching(stored(LARGE_INTEGERS_KEY, JSON.parse), columnPaths);
  return {
    leaves: leaves.length === columns ? leaves : [],
    indexes,
    zones: new Map(zones.map(({ name, metadata }) => [name, metadata.timezone])),
    periods: new Map(
      periods.map(({ name, numpy_type: type }) => [name, type.slice('period['.length, -1)]),
    ),
    widening: matching(stored(WIDENING_KEY, JSON.parse), z.string()),
    largeIntegers: new Map(large.map(({ name, paths }) => [name, paths])),
    jsonAsText: matching(stored(JSON_AS_TEXT_KEY, JSON.parse), jsonLeaf),
  };
}

/** An index may consist of 64-bit ids, which `JSON.parse` would round. */
function quoteBounds(json: string): string {
  return json.replace(/("(?:start|stop|step)": *)(-?\d+)/g, '$1"$2"');
}

function matching<T>(list: unknown, shape: z.ZodType<T>): T[] {
  return Array.isArray(list) ? list.flatMap((item) => shape.safeParse(item).data ?? []) : [];
}
