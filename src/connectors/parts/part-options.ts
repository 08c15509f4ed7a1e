/** The options and the rules that all sinks of parts share. */
import * as z from 'zod';
import { present } from '../../core/index.ts';
import { isUpsert, parseDuration, type SinkSpec } from '../../job/index.ts';
import type { Endpoint } from '../connector.ts';
import type { BatchLimits } from '../destination.ts';
import { invalid } from '../external/errors.ts';
import { isPlainColumnName } from '../paths/partitions.ts';
import type { PartStore } from './part-store.ts';

const MIB = 1024 * 1024;
/** A part is built in memory, and sent in one request. */
const ROLL_BYTES_MAX = 256 * MIB;
/** Each result of a batch is an object in memory. */
const ROLL_RECORDS_MAX = 1_000_000;
const UNITS: Readonly<Record<string, number>> = {
  b: 1,
  kb: 1e3,
  mb: 1e6,
  kib: 1024,
  mib: MIB,
};

export const duration = z
  .string()
  .refine((text) => (parseDuration(text) ?? 0) > 0, 'must be a duration such as 30s');

const size = z.union([z.number(), z.string()]).refine((value) => {
  return bytesOf(value) >= 1 && bytesOf(value) <= ROLL_BYTES_MAX;
}, 'must be a size such as 64MiB, at most 256MiB');

export interface PartOptions {
  readonly roll: { readonly size: number | string; readonly every: string };
  readonly compression: 'none' | 'gzip';
  /** With `text`, a Parquet column of a query may become text or JSON in later parts. */
  readonly widen?: 'text' | undefined;
}

/** The schemas of `PartOptions`. @param every the default of `roll.every` */
export function partOptions(every: string) {
  return {
    roll: z
      .strictObject({ size: size.default('64MiB'), every: duration.default(every) })
      .prefault({}),
    compression: z.enum(['none', 'gzip']).default('none'),
    widen: z.enum(['text']).optional(),
  };
}

/** NaN if `value` is not a size. */
function bytesOf(value: number | string): number {
  const [, amount, unit] = /^(\d+) ?([a-z]*)$/.exec(String(value).toLowerCase()) ?? [];
  return Number(amount) * UNITS[unit || 'b'];
}

export function rollLimits({ options: { roll } }: { readonly options: PartOptions }): BatchLimits {
  return {
    bytes: bytesOf(roll.size),
    records: ROLL_RECORDS_MAX,
    waitMs: present(parseDuration(roll.every), 'a checked duration'),
  };
}

/** @throws CONNECTOR_INVALID */
export function checkPartSettings(
  endpoint: Endpoint<PartOptions, SinkSpec>,
  noun: PartStore['noun'],
): void {
  const { options, spec } = endpoint;
  if (isUpsert(spec)) {
    const problem = `${noun}s are never rewritten, so it cannot keep only the last results; remove \`keep: last\``;
    throw invalid(endpoint, problem);
  }
  if (spec.format === 'parquet' && options.compression !== 'none') {
    throw invalid(endpoint, 'Parquet is compressed already; remove `compression`');
  }
  const { partitionBy = [], format } = spec;
  if (partitionBy.length > 0 && !['parquet', 'csv', 'value'].includes(format)) {
    const problem = `partitions need results with fields, which the format ${format} lacks; use parquet, csv or value`;
    throw invalid(endpoint, problem);
  }
  for (const [index, name] of partitionBy.entries()) {
    if (partitionBy.indexOf(name) < index)
      throw invalid(endpoint, `the partition column '${name}' is listed twice; remove one`);
    if (!isPlainColumnName(name)) {
      const problem = `readers would not find the partition column '${name}' in the name of a folder; give it a name that starts with a letter, and has only letters, digits, spaces, - and _`;
      throw invalid(endpoint, problem);
    }
  }
}
