/** With `again: new-files`, both sides of a query's join get only new files, so a new row cannot meet an earlier one. */
import { readInputList } from '../../connectors/index.ts';
import type { FileSystem } from '../../hydfs/index.ts';
import type { JobPlan, JobSpec } from '../../job/index.ts';
import { unsupported } from '../streams/connect-streams.ts';

/** Each lookup table is read whole, and accounts for one join. */
function hasOrdinaryJoin({ queries = [], sources }: JobSpec): boolean {
  const operators = queries.flatMap(({ plan }) => plan?.operators ?? []);
  const joins = operators.filter(({ name }) => name.endsWith('join'));
  const lookupTables = sources.filter(({ isReadWhole }) => isReadWhole);
  return joins.length > lookupTables.length;
}

/**
 * Returns a warning for such a join. It is right if related files arrive together, as a day's orders and their items do.
 * @throws GRAPH_UNSUPPORTED if one table has new rows, and all files of another would be skipped
 */
export async function checkPartialJoins(
  job: Pick<JobPlan, 'id' | 'spec'>,
  fs: FileSystem,
): Promise<string[]> {
  if (!hasOrdinaryJoin(job.spec)) return [];
  const skipped: string[] = [];
  const read: string[] = [];
  for (const [index, { file, pattern, connector, isReadWhole }] of job.spec.sources.entries()) {
    if (pattern !== true || connector !== undefined || isReadWhole) continue;
    const files = await readInputList(job, index, fs);
    const hasNewRows = files.some(({ isSeen }) => isSeen !== true);
    (hasNewRows ? read : skipped).push(file);
  }
  if (skipped.length > 0 && read.length > 0) {
    throw unsupported(
      job.spec,
      `again=new-files skips all of ${skipped[0]}, so a join would find none of its rows for the new ones of ${read[0]}; to read it whole in each run, write JOIN lookup('${skipped[0]}')`,
    );
  }
  if (read.length < 2) return [];
  return [
    'warning: with again=new-files, a join matches only rows that are new in the same run; to read a table whole in each run, join it with lookup()',
  ];
}
