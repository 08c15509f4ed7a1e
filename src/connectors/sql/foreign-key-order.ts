/**
 * Orders the results of several tables in one transaction so that the foreign keys between them hold, although the order
 * in which the source changed them is not known. Deferrable keys are deferred, and need no order. For the others:
 *
 * 1. Truncations come first, from children to parents. The results before them are left out.
 * 2. Then each table gets its results, from parents to children.
 * 3. Deletions from a parent are postponed (`deletions.ts`). The caller finishes them in the reverse order.
 *
 * No order is right if ON UPDATE changes the keys of a child, whose results name its rows by their keys at another time.
 */
import { commitGroupOf, type JobPlan, type JobSink, NO_FIELD, sinksOf } from '../../job/index.ts';
import type { DeliveryBatch } from '../destination.ts';
import { changeRejected } from '../external/mirror-errors.ts';
import type { ResultBlock } from '../result-block.ts';
import { USE_NO_ACTION } from './deletions.ts';
import type { ForeignKey } from './sql-table.ts';
import type { TableFindings } from './table-findings.ts';
import type { TableBatch } from './table-writer.ts';

interface Survey {
  /** The number of the last truncation, or -1. */
  readonly truncation: number;
  /** A key changes after it. */
  readonly hasMoves: boolean;
}

/** The steps that write `tables`. Call it inside their transaction. */
export async function inForeignKeyOrder(tables: readonly TableBatch[]): Promise<TableBatch[]> {
  const parents = new Map<TableBatch, (ForeignKey & { readonly of: TableBatch })[]>();
  const byName = new Map(tables.map((one) => [one.writer.table.id, one]));
  const emptied = new Set<string>();
  for (const one of tables) {
    one.writer.deletions.emptied = emptied;
    const keys = (await one.writer.table.parents()).flatMap((key) => {
      const of = byName.get(key.id);
      return of === undefined || of === one ? [] : [{ ...key, of }];
    });
    if (keys.length > 0) await one.writer.table.deferConstraints({ evenIfOwn: true });
    parents.set(
      one,
      keys.filter(({ isImmediate }) => isImmediate),
    );
  }
  const keys = [...parents.values()].flat();
  if (keys.length === 0) return [...tables];
  const surveys = new Map<TableBatch, Survey>();
  const [truncations, results]: TableBatch[][] = [[], []];
  const visit = async (one: TableBatch): Promise<void> => {
    if (surveys.has(one)) return;
    const { writer, batch } = one;
    const { truncation, hasMoves } = await survey(batch);
    surveys.set(one, { truncation, hasMoves });
    for (const { of, updatedColumns } of parents.get(one) ?? []) {
      await visit(of);
      of.writer.deletions.postpones = true;
      if (!updatesKey(updatedColumns, writer.keys) || !surveys.get(of)?.hasMoves) continue;
      const reason = `a key of ${of.writer.table.name} has changed, and ON UPDATE would change keys of this table out of order; ${USE_NO_ACTION}`;
      throw changeRejected(writer.context, batch, [{ index: null, reason }]);
    }
    if (truncation >= 0) truncations.unshift(only(one, (number) => number === truncation));
    results.push(only(one, (number) => number > truncation));
  };
  for (const one of tables) await visit(one);
  return [...truncations, ...results];
}

/** What may fail a job at run time. It is not refused, because most applications never change a key. */
export function warningsOfCascades(job: Pick<JobPlan, 'id' | 'spec'>): string[] {
  const findingsOf = ({ sink }: JobSink): TableFindings => sink.connector?.checked ?? {};
  const warnings = sinksOf(job).flatMap((child) =>
    (findingsOf(child).cascades ?? []).flatMap(({ id, actsOnDelete, updatedColumns }) => {
      const parent = commitGroupOf(child).find(
        (one) => one.sink.apply && findingsOf(one).parentId === id,
      );
      const keys = child.sink.keyBy.filter((name) => name !== NO_FIELD).map(String);
      const isUpdated = updatesKey(updatedColumns, keys);
      if (parent === undefined || !(isUpdated || actsOnDelete)) return [];
      const change = isUpdated ? 'another key' : 'the key of a row that has just been deleted';
      return `warning: ${child.sink.file} has a cascading foreign key, so the job fails if a row of ${id} gets ${change}; to allow that, ${USE_NO_ACTION}`;
    }),
  );
  return [...new Set(warnings)];
}

/** Without a key, all columns identify a row. */
function updatesKey(updatedColumns: readonly string[], keys: readonly string[]): boolean {
  return updatedColumns.some((name) => keys.length === 0 || keys.includes(name));
}

async function survey(batch: DeliveryBatch): Promise<Survey> {
  let [truncation, hasMoves, number] = [-1, false, 0];
  for await (const block of blocksOf(batch)) {
    for (let index = 0; index < block.count; index++, number++) {
      if (block.operationAt(index) === 'truncate') [truncation, hasMoves] = [number, false];
      else hasMoves ||= block.isMoveAt(index);
    }
  }
  return { truncation, hasMoves };
}

/** The same table with the results that pass `isKept`. */
function only({ writer, batch }: TableBatch, isKept: (number: number) => boolean): TableBatch {
  async function* parts(): AsyncGenerator<ResultBlock> {
    let first = 0;
    for await (const block of blocksOf(batch)) {
      const others = new Set<number>();
      for (let i = 0; i < block.count; i++) if (!isKept(first + i)) others.add(i);
      first += block.count;
      yield block.without(others);
    }
  }
  return { writer, batch: { from: batch.from, to: batch.to, records: [], parts } };
}

function blocksOf({ block, parts }: DeliveryBatch): AsyncIterable<ResultBlock> | ResultBlock[] {
  return parts?.() ?? (block === undefined ? [] : [block]);
}
