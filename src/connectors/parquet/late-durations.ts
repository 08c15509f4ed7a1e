/**
 * A duration column that the first file of a source lacks has no unit to which others could be converted. Each file
 * then counts its own unit, which is right only while all of them agree. The job's notes record the units seen so
 * far, so the check holds across restarts. A sink that stores types would get bare integers, so the job then fails.
 */
import { fault } from '../../core/index.ts';
import {
  type FieldTypes,
  isTable,
  originOf,
  readWarnings,
  type SinkSpec,
  sinksOf,
} from '../../job/index.ts';
import type { SourceOptions } from '../source.ts';
import { unconvertedDurations, unitsDiffer } from './folder-types.ts';

/** @param types of the file `file` of the source @throws PARQUET_UNITS_DIFFER, PARQUET_UNIT_LATE */
export async function checkLateDurations(
  { plan, index, fs, warn }: Pick<SourceOptions, 'plan' | 'index' | 'fs' | 'warn'>,
  file: string,
  types: FieldTypes,
): Promise<void> {
  const source = plan.spec.sources[index];
  for (const column of source.pattern === true ? unconvertedDurations(source, types) : []) {
    const [prefix, found] = [`unit ${source.file} ${column} `, types[column]];
    const losing = sinksOf(plan).find(
      (output) => wouldStoreCounts(output.sink, column) && originOf(output).sources.includes(index),
    );
    if (losing !== undefined)
      throw fault('PARQUET_UNIT_LATE', { source: file, column, found, sink: losing.sink.file });
    const earlier = (await readWarnings(fs, plan.id)).flatMap(({ topic }) =>
      topic.startsWith(prefix) ? [topic.slice(prefix.length)] : [],
    );
    const other = earlier.find((type) => unitsDiffer(type, found));
    if (other !== undefined)
      throw fault('PARQUET_UNITS_DIFFER', { source: file, column, found, other });
    if (earlier.includes(found)) continue;
    const message = `the column '${column}' is ${found} in a later file of ${source.file}, so its integers count that unit`;
    await warn?.({ topic: prefix + found, message, isNote: true });
  }
}

function wouldStoreCounts(sink: SinkSpec, column: string): boolean {
  const { format, columns, types = {} } = sink;
  const isSelected = columns.length === 0 || columns.includes(column);
  return (format === 'parquet' || isTable(sink)) && isSelected && !Object.hasOwn(types, column);
}
