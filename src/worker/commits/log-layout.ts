/**
 * Reads the log of a script whose sources or sinks an edit has changed (`job/edited-graph.ts`).
 *
 * A record names its producers and ports by number. Retried dead letters are the producer after the sources, so a new
 * source moves them up. And port 0 was the sink while the script wrote that itself, but is a channel afterwards. Each
 * record of such a job therefore has its *layout*, and older ones are converted as they are read.
 */
import { type JobSpec, SCRIPT_STAGE } from '../../job/index.ts';
import type { WalRecord } from '../../kernels/index.ts';
import { type LogLayout, recordState, storedRecordState } from './recovered-task.ts';

type Graph = Pick<JobSpec, 'editedGraph'> & { readonly sources: readonly unknown[] };

/** The layout in which a stage writes its records; undefined if that has never changed. */
export function layoutOf({ editedGraph, sources }: Graph, stage: number): LogLayout | undefined {
  if (editedGraph === undefined || stage !== SCRIPT_STAGE) return undefined;
  return { sources: sources.length, hasLeftSink: editedGraph.scriptWroteSink === true };
}

/** Whether the outputs of a record went to a sink that another stage writes now. */
export function isForFormerSink(record: WalRecord, spec: Graph, stage: number): boolean {
  return layoutOf(spec, stage)?.hasLeftSink === true && !recordState(record).layout?.hasLeftSink;
}

/** The record as the stage would write it now. It loses the outputs for a former sink. */
export function inPresentLayout(record: WalRecord, spec: Graph, stage: number): WalRecord {
  if (spec.editedGraph === undefined || stage !== SCRIPT_STAGE) return record;
  const state = recordState(record);
  const sources = state.layout?.sources ?? spec.editedGraph.firstSources;
  const added = spec.sources.length - sources;
  const moved = (producer: number): number => (producer < sources ? producer : producer + added);
  const widened = <T>(values: readonly T[], blank: T): T[] =>
    values.toSpliced(sources, 0, ...new Array<T>(added).fill(blank));
  const hasPorts = !isForFormerSink(record, spec, stage);
  const full = state.full && {
    ...state.full,
    committedSeqs: widened(state.full.committedSeqs, 0),
    ended: widened(state.full.ended, false),
    placed: hasPorts ? state.full.placed : [],
  };
  const acked = hasPorts ? state.acked : [];
  return {
    ...record,
    inputs: record.inputs.map((input) => ({ ...input, producer: moved(Number(input.producer)) })),
    outputs: hasPorts ? record.outputs : [],
    state: storedRecordState({ ...state, acked, ended: state.ended.map(moved), full }),
  };
}
