/**
 * A Python file is planned as one or more parts, and each part runs as one stage. All of these stages
 * run the same file; `StagePart` tells each process which steps are its own.
 */
import * as z from 'zod';

/**
 * - `stateless`: any number of tasks and processes; only as the sole part.
 * - `ordered`: stateless steps whose results keep the order of their input. It has one task, unless it is `bundled`.
 * - `serial`: one task with one process.
 * - `replicated`: one task, whose processes take turns with a copy of its state each; only as the sole part.
 * - `keyed`: several tasks with one process each; state moves with the key slots.
 */
export const PART_MODES = ['stateless', 'ordered', 'serial', 'replicated', 'keyed'] as const;
export type PartMode = (typeof PART_MODES)[number];

/** What the planner was asked for. The same file and request always give the same parts. */
export interface PlanRequest {
  readonly parallel: boolean;
  /** The Python sources that have several splits, or clock ticks. */
  readonly splitSources: readonly string[];
  /** The Python sources whose readers may feed a clock in a later part (`graph/fed_clocks.py`). */
  readonly relayedSources?: readonly string[] | undefined;
  /** Files keep their watermarks through stateful steps. Jobs that were stored without this keep their plan. */
  readonly perFile?: boolean | undefined;
  /** The sinks that must get the results of a keyed part in the order of a single process. */
  readonly orderedSinks?: readonly string[] | undefined;
  /** The file is one `replicated` part. That is decided once, so an update cannot change it. */
  readonly replicated?: boolean | undefined;
  /** The parts of a query with exchanges, senders first. Without them, a parallel query has three. */
  readonly queryParts?: readonly QueryPart[] | undefined;
  /** The query's tables that each have an `ordered` part before those. */
  readonly scannedTables?: readonly ScannedTable[] | undefined;
}

export interface ScannedTable {
  /** Its number in the query. */
  readonly side: number;
  /** The keyed parts to which its rows go straight. Without any, they go to the first part. */
  readonly receivers: readonly string[];
}

export interface QueryPart {
  readonly name: string;
  readonly mode: 'serial' | 'keyed';
  /** The parts that send it rows. */
  readonly inputs: readonly string[];
}

/** What feeds one source of the Python file. */
export interface PartInput {
  /** Its name in the Python file. */
  readonly source: string;
  /** Source numbers of the job. */
  readonly numbers: readonly number[];
  /** Upstream stages of a job file; only for the source without a path. */
  readonly stages: readonly string[];
}

export interface PartOutput {
  readonly kind: 'sink' | 'part';
  /** Its name in the Python file's plan. */
  readonly name: string;
  /** The stages that consume it. Empty for a sole sink output that this stage writes itself. */
  readonly stages: readonly string[];
  /** Of a sink, for display only: the step or Python source that feeds it. */
  readonly after?: string | undefined;
}

/** A step of the Python file, for display and for `strict`. */
export interface PartStep {
  readonly name: string;
  readonly kind: string;
  /** The names of the steps and Python sources that it reads. */
  readonly inputs: readonly string[];
  /** The file consumes the step's late records. */
  readonly handlesLate?: boolean | undefined;
  /** It is a `timed` step that may sort an archive or finished input, and emit that over several commits. */
  readonly hasHistory?: boolean | undefined;
  /** It holds the rows of a table, or maps them. Such steps replace their own results, also after an edit. */
  readonly overTable?: boolean | undefined;
  /** Whether a `timed` step takes the times of arrival. Jobs without a connector do not store `false`. */
  readonly byArrival?: boolean | undefined;
  /** It is an aggregate without event time, whose totals are the same in any order. */
  readonly ignoresOrder?: boolean | undefined;
  /** It is a join that keeps the latest record of each key of its second input. */
  readonly isAsOf?: boolean | undefined;
  /** The user has declared that its function keeps state of its own. */
  readonly stateful?: boolean | undefined;
  /** For a step before a mirror: identifies its function, and the functions and values that it names. */
  readonly digest?: string | undefined;
}

export interface StagePart {
  /** The name of the stage as the user wrote it. */
  readonly of: string;
  readonly name: string;
  /** Its place in the plan of its file, once an edit may have put the stages in another order. */
  readonly place?: number | undefined;
  readonly mode: PartMode;
  /** Several tasks share the input of this `ordered` part (`bundled-stages.ts`). */
  readonly bundled?: true | undefined;
  readonly plan: PlanRequest;
  /** For display only. */
  readonly steps: readonly string[];
  readonly details?: readonly PartStep[] | undefined;
  /** Why the graph is cut before this part, or why an `ordered` one is not `bundled`. */
  readonly reason?: string | undefined;
  readonly inputs: readonly PartInput[];
  /** In the order of the plan. */
  readonly outputs: readonly PartOutput[];
}

const names = z.array(z.string());

export const stagePartSchema = z.strictObject({
  of: z.string(),
  name: z.string(),
  place: z.int().min(0).optional(),
  mode: z.enum(PART_MODES),
  bundled: z.literal(true).optional(),
  plan: z.strictObject({
    parallel: z.boolean(),
    splitSources: names,
    relayedSources: names.optional(),
    perFile: z.boolean().optional(),
    orderedSinks: names.optional(),
    replicated: z.boolean().optional(),
    queryParts: z
      .array(z.strictObject({ name: z.string(), mode: z.enum(['serial', 'keyed']), inputs: names }))
      .optional(),
    scannedTables: z.array(z.strictObject({ side: z.int().min(0), receivers: names })).optional(),
  }),
  steps: names,
  details: z
    .array(
      z.strictObject({
        name: z.string(),
        kind: z.string(),
        inputs: names,
        handlesLate: z.boolean().optional(),
        hasHistory: z.boolean().optional(),
        overTable: z.boolean().optional(),
        byArrival: z.boolean().optional(),
        ignoresOrder: z.boolean().optional(),
        isAsOf: z.boolean().optional(),
        stateful: z.boolean().optional(),
        digest: z.string().optional(),
      }),
    )
    .optional(),
  reason: z.string().optional(),
  inputs: z.array(
    z.strictObject({
      source: z.string(),
      numbers: z.array(z.number().int().min(0)),
      stages: names,
    }),
  ),
  outputs: z.array(
    z.strictObject({
      kind: z.enum(['sink', 'part']),
      name: z.string(),
      stages: names,
      after: z.string().optional(),
    }),
  ),
});

/** The steps of all parts of the written stage `of`. */
export function stepsOfFile(
  stages: readonly { readonly part?: StagePart | undefined }[],
  of: string,
): PartStep[] {
  return stages.flatMap(({ part }) => (part?.of === of ? (part.details ?? []) : []));
}

export function hasTableSteps(part: StagePart | undefined): boolean {
  return part?.details?.some(({ overTable }) => overTable) === true;
}
