/** Without `typed=True`, a duration is a count of its source's unit, so the counts of two sources may not be comparable. */
import { unitsDiffer } from '../../connectors/index.ts';
import { fault } from '../../core/index.ts';
import { type JobSpec, originOf, type SourceSpec, sinksOf } from '../../job/index.ts';
import { keepsRecords } from './source-types.ts';

/**
 * A step may convert the counts, so only a sink that gets them unchanged is refused. A query reads each unit itself.
 * @param bundled by stage, the name of its bundled operator
 * @throws SOURCE_UNITS_DIFFER
 */
export function checkUnits(
  spec: JobSpec,
  bundled: readonly (string | null)[],
): { readonly spec: JobSpec; readonly notes: string[] } {
  const notes = new Set<string>();
  for (const output of spec.queries?.length ? [] : sinksOf({ id: '', spec })) {
    const { columns } = output.sink;
    const sources = originOf(output).sources.map((i) => spec.sources[i]);
    for (const { column, units } of mixedColumns(sources.filter(({ typed }) => !typed))) {
      const isWritten =
        columns.length === 0 || columns.some((path) => `${path}.`.startsWith(`${column}.`));
      if (!keepsRecords(output, bundled))
        notes.add(
          `warning: the column '${column}' is ${units}, and the steps get counts of each unit; to get durations, read the sources with typed=True`,
        );
      else if (isWritten) throw fault('SOURCE_UNITS_DIFFER', { column, units });
    }
  }
  return { spec, notes: [...notes] };
}

function* mixedColumns(
  sources: readonly SourceSpec[],
): Generator<{ column: string; units: string }> {
  for (const [i, { file, types = {} }] of sources.entries()) {
    for (const [column, type] of Object.entries(types)) {
      const other = sources.slice(i + 1).find((later) => {
        const found = Object.hasOwn(later.types ?? {}, column) ? later.types?.[column] : undefined;
        return found !== undefined && found !== type && unitsDiffer(type, found);
      });
      if (other === undefined) continue;
      yield { column, units: `${type} in ${file}, but ${other.types?.[column]} in ${other.file}` };
    }
  }
}
