/**
 * A duration column that the first file of a source lacks has no unit to which others could be converted. Each file
 * then counts its own unit, which is right only while all of them agree. The job's warnings record the units seen so
 * far, so the check holds across restarts.
 */
import { fault, unlistedWarning } from '../../core/index.ts';
import { type FieldTypes, readWarnings } from '../../job/index.ts';
import type { SourceOptions } from '../source.ts';
import { unconvertedDurations, unitsDiffer } from './folder-types.ts';

/** @param types of the file `file` of the source @throws PARQUET_UNITS_DIFFER */
export async function checkLateDurations(
  { plan, index, fs, warn }: Pick<SourceOptions, 'plan' | 'index' | 'fs' | 'warn'>,
  file: string,
  types: FieldTypes,
): Promise<void> {
  const source = plan.spec.sources[index];
  for (const column of source.pattern === true ? unconvertedDurations(source, types) : []) {
    const [prefix, found] = [`unit ${source.file} ${column} `, types[column]];
    const earlier = (await readWarnings(fs, plan.id)).flatMap(({ topic }) =>
      topic.startsWith(prefix) ? [topic.slice(prefix.length)] : [],
    );
    const other = earlier.find((type) => unitsDiffer(type, found));
    if (other !== undefined)
      throw fault('PARQUET_UNITS_DIFFER', { source: file, column, found, other });
    if (earlier.includes(found)) continue;
    const message = unlistedWarning(
      `the column '${column}' is ${found} in a later file of ${source.file}, so its integers count that unit; to get durations, read it with typed=True`,
    );
    await warn?.({ topic: prefix + found, message });
  }
}
