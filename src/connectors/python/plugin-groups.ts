/** Passes the Arrow tables of a plug-in to a query as row groups, like those of a Parquet source (`tuples/stored-rows.ts`). */
import { type FieldTypes, projectionOf } from '../../job/index.ts';
import { isCutByStage, type RoutedBlock, soleConsumer, textRun } from '../../kernels/index.ts';
import { encodeRowBlock, encodeStoredFile, RowBlock } from '../../tuples/index.ts';
import { routeText } from '../external/route-lines.ts';
import { decodedRows } from '../parquet/decoded-block.ts';
import { joinRecords, type SourceOptions, type SourceRecords } from '../source.ts';

export interface RowGroups {
  /** Parquet files of one row group, which follow each other. */
  readonly files: Buffer;
  readonly groups: readonly { readonly rows: number; readonly bytes: number }[];
  readonly types: FieldTypes;
}

/** Whether only a query in one task reads the source, and takes its plain rows. */
export function takesGroups({ plan, index, routes }: SourceOptions): boolean {
  const { typed, splits, reload } = plan.spec.sources[index];
  if (typed || splits !== undefined || reload !== undefined) return false;
  const isQueried = projectionOf(plan.spec, index) !== undefined;
  return isQueried && isCutByStage(plan.spec, index) && soleConsumer(routes) !== null;
}

/** The rows as records, numbered from `first`. */
export async function routeGroups(
  task: SourceOptions,
  first: number,
  { files, groups, types }: RowGroups,
): Promise<SourceRecords> {
  const keyPrefix = Buffer.from(`${task.plan.spec.sources[task.index].file}:`);
  const steps: SourceRecords[] = [];
  let [firstLine, at] = [first, 0];
  for (const { rows: count, bytes: size } of groups) {
    const run = { ...textRun({ sourceIndex: task.index, firstLine, keyPrefix }), count };
    const data = encodeStoredFile(files.subarray(at, at + size), count, Object.entries(types));
    steps.push(await routeGroup(task, firstLine, { count, bytes: encodeRowBlock(run, data) }));
    firstLine += count;
    at += size;
  }
  return joinRecords(steps);
}

async function routeGroup(
  task: SourceOptions,
  first: number,
  { count, bytes }: Omit<RoutedBlock, 'consumer'>,
): Promise<SourceRecords> {
  const consumer = soleConsumer(task.routes);
  if (consumer !== null) {
    const blocks = [{ consumer, count, bytes }];
    return { kind: 'records', count, bytes: bytes.length, blocks, missing: [] };
  }
  // Its stage has been scaled out since the source was opened.
  const { text } = await decodedRows(new RowBlock(bytes));
  return routeText(task, first, { text, lines: count });
}
