/**
 * Which tasks get the outputs of a stage, in the order of `consumerTasks`.
 *
 * A slot table maps the keys of a stage to its tasks. The initial table follows from the plan; each
 * producer logs a later one when it starts to route by it.
 */
import { consumersOf, type JobPlan, stageOf, stageSpecOf } from '../../job/index.ts';
import type { TupleRoutes } from '../../kernels/index.ts';
import { decodeSlots, evenSlots } from '../../tuples/index.ts';

/** By stage, the current table, where it is not the initial one. */
export type SlotTables = ReadonlyMap<number, Uint16Array>;

/** A later slot table of a consumer stage, as the log of a task has it. */
export interface SlotAssignment {
  readonly stage: number;
  readonly version: number;
  /** as `encodeSlots` writes it */
  readonly table: Uint8Array;
  /** the table in force until then */
  readonly before: Uint8Array;
  /** for each task of the stage, the last sequence number routed by the previous table */
  readonly after: readonly number[];
  /** for a source, the first record routed by `table` */
  readonly line?: number;
}

/**
 * The routes of stage `stage`, which has consumers.
 * @param readers of a source: the stages that read it
 */
export function tupleRoutes(
  plan: JobPlan,
  stage: number,
  tables: SlotTables,
  readers?: readonly number[],
): TupleRoutes {
  const [first, ...also] = consumersOf(plan, stage).map((consumer) => {
    const { tasks: consumers } = stageOf(plan, consumer);
    const slots = tables.get(consumer) ?? firstSlots(plan, consumer);
    const { keyBy, movesState: isPython } = stageSpecOf(plan, consumer);
    const isSkipped = readers?.includes(consumer) === false;
    return {
      consumers,
      slots,
      keyBy,
      ...(isPython && { isPython }),
      ...(isSkipped && { isSkipped }),
    };
  });
  return also.length === 0 ? first : { ...first, also };
}

/** The table that stage `stage` begins with. */
export function firstSlots(plan: JobPlan, stage: number): Uint16Array {
  return evenSlots(stageOf(plan, stage).tasksAtFirst, 1).tasks;
}

export interface TablesOfRecord {
  readonly tables: SlotTables;
  /** the next record that is routed by other tables; infinite if there is none */
  readonly until: number;
}

/** The tables that route record `line` of a source. */
export function tablesAt(assigned: readonly SlotAssignment[], line: number): TablesOfRecord {
  const tables = new Map<number, Uint16Array>();
  let until = Number.POSITIVE_INFINITY;
  for (const { stage, table, before, line: from = 0 } of assigned) {
    tables.set(stage, decodeSlots(line < from ? before : table));
    if (line < from) until = Math.min(until, from);
  }
  return { tables, until };
}
