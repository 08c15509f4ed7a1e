/**
 * What a job stores once `update --from-now` has added or removed a source, a sink or a stage. Logs, channels and record ids
 * contain the numbers of sources and stages, so the graph only grows:
 *
 * 1. A new source, sink or stage comes after the others.
 * 2. A removed source keeps its number. No stage reads it, and its task ends unless it reads other tables too.
 * 3. A removed sink keeps its stage, which ends once it has delivered the results so far.
 * 4. If a stage has written a sink itself and no longer can, a new pass-through stage takes over that sink and its logs.
 * 5. A removed stage takes no more input. It passes on the results that it has logged, and ends.
 * 6. The tables that commit together are grouped again, and the commit marks of earlier revisions no longer count.
 */
import * as z from 'zod';

const stageNumber = z.int().min(1);

const formerWriterSchema = z.strictObject({
  stage: stageNumber,
  successor: stageNumber,
  /** False if it was stateless, and kept its progress in the sink. */
  hadLog: z.boolean(),
});

export const editedGraphSchema = z.strictObject({
  /** Counts the edits of the graph. */
  revision: z.int().min(1),
  /** The number of sources before the first of them. */
  firstSources: z.int().min(1),
  /** The stages that have given up their sink (4). */
  formerWriters: z.array(formerWriterSchema).readonly(),
  removedStages: z.array(stageNumber).readonly(),
  /** The stages that have written a table of any commit group (6). */
  groupWriters: z.array(stageNumber).readonly(),
});

export const removedSinkSchema = z.strictObject({
  /** Whether the results that are still on their way have control lines. */
  hasControls: z.boolean(),
  /** The user has given up the results that were not delivered. */
  isAbandoned: z.literal(true).optional(),
});

export type EditedGraph = Readonly<z.output<typeof editedGraphSchema>>;
export type FormerWriter = Readonly<z.output<typeof formerWriterSchema>>;
export type RemovedSink = Readonly<z.output<typeof removedSinkSchema>>;

interface Edited {
  readonly editedGraph?: EditedGraph | undefined;
}

interface Graph extends Edited {
  readonly stages: readonly {
    readonly name: string;
    readonly part?: { readonly of: string; readonly place?: number | undefined } | undefined;
  }[];
  readonly sinks?:
    | readonly { readonly stage: string; readonly removed?: RemovedSink | undefined }[]
    | undefined;
}

/** Rises whenever the job gets other sources or sinks. */
export function graphRevision({ editedGraph }: Graph): number {
  return editedGraph?.revision ?? 0;
}

/** Undefined unless stage number `stage` has given up its sink (4). */
export function formerWriter({ editedGraph }: Edited, stage: number): FormerWriter | undefined {
  return editedGraph?.formerWriters.find((writer) => writer.stage === stage);
}

/** The stage whose sink `stage` has taken over (4). */
export function predecessorOf({ editedGraph }: Edited, stage: number): FormerWriter | undefined {
  return editedGraph?.formerWriters.find(({ successor }) => successor === stage);
}

/** The other stages that may have delivered to the sinks of `stage` before it (4, 6). */
export function earlierWriters(spec: Edited, stage: number): number[] {
  const grouped = spec.editedGraph?.groupWriters ?? [];
  const writers = grouped.includes(stage) ? grouped : [stage];
  const former = writers.flatMap((writer) => predecessorOf(spec, writer)?.stage ?? []);
  return [...writers, ...former].filter((writer) => writer !== stage);
}

export function isRemovedStage({ editedGraph }: Edited, stage: number): boolean {
  return editedGraph?.removedStages.includes(stage) === true;
}

/** Whether stage number `stage` writes a sink that has been removed (3). */
export function writesRemovedSink({ sinks = [], stages }: Graph, stage: number): boolean {
  return sinks.some((sink) => sink.removed && sink.stage === stages[stage - 1]?.name);
}

/** The stages that run the written stage `file` now, in the order of its plan. */
export function partStages(spec: Graph, file: string): number[] {
  const placeOf = (stage: number): number => spec.stages[stage - 1].part?.place ?? stage;
  return spec.stages
    .flatMap(({ part }, i) => (part?.of === file && !isRemovedStage(spec, i + 1) ? i + 1 : []))
    .sort((a, b) => placeOf(a) - placeOf(b));
}
