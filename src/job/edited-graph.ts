/**
 * What a job stores once `update --from-now` has added or removed a source or a sink. Logs, channels and record ids
 * contain the numbers of sources and stages, so the graph only grows:
 *
 * 1. A new source, sink or stage comes after the others.
 * 2. A removed source keeps its number. No stage reads it, and its task ends at once.
 * 3. A removed sink keeps its stage, which ends once it has delivered the results so far.
 * 4. If the script has written its only sink itself, a new pass-through stage takes over that sink and its logs.
 *
 * Such a job is one script, which runs as stage 1 and reads only sources.
 */
import * as z from 'zod';

export const SCRIPT_STAGE = 1;

export const editedGraphSchema = z.strictObject({
  /** Counts the edits of the graph. */
  revision: z.int().min(1),
  /** The number of sources before the first of them. */
  firstSources: z.int().min(1),
  /** The script has written the first sink itself (4). */
  scriptWroteSink: z.literal(true).optional(),
});

export const removedSinkSchema = z.strictObject({
  /** Whether the results that are still on their way have control lines. */
  hasControls: z.boolean(),
  /** The user has given up the results that were not delivered. */
  isAbandoned: z.literal(true).optional(),
});

export type EditedGraph = Readonly<z.output<typeof editedGraphSchema>>;
export type RemovedSink = Readonly<z.output<typeof removedSinkSchema>>;

interface Graph {
  readonly editedGraph?: EditedGraph | undefined;
  readonly stages: readonly { readonly name: string }[];
  readonly sinks?:
    | readonly { readonly stage: string; readonly removed?: RemovedSink | undefined }[]
    | undefined;
}

/** Rises whenever the job gets other sources or sinks. */
export function graphRevision({ editedGraph }: Graph): number {
  return editedGraph?.revision ?? 0;
}

/** The stage that has taken over the sink of the script (4), or null. */
export function successorOfScript({ editedGraph }: Graph): number | null {
  return editedGraph?.scriptWroteSink ? SCRIPT_STAGE + 1 : null;
}

/** Whether stage number `stage` writes a sink that has been removed (3). */
export function writesRemovedSink({ sinks = [], stages }: Graph, stage: number): boolean {
  return sinks.some((sink) => sink.removed && sink.stage === stages[stage - 1]?.name);
}
