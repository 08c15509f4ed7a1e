/**
 * Reads the log of a task in a job whose sources or sinks an edit has changed (`job/edited-graph.ts`).
 *
 * A record names its producers and ports by number. Retried dead letters are the producer after the sources, so a new
 * source moves them up. And port 0 was the sink while the stage wrote that itself, but is a channel afterwards. Each
 * record of such a job therefore has its *layout*, and older ones are converted as they are read.
 */
import { formerWriter, inputsOf, type JobSpec, type StageSpec } from '../../job/index.ts';
import type { WalRecord } from '../../kernels/index.ts';
import { type LogLayout, recordState, storedRecordState } from './recovered-task.ts';

type Graph = Pick<JobSpec, 'editedGraph'> & {
  readonly sources: readonly unknown[];
  readonly stages: readonly Pick<StageSpec, 'name' | 'from'>[];
};

/** The layout in which a stage writes its records; undefined if that has never changed. */
export function layoutOf(spec: Graph, stage: number): LogLayout | undefined {
  if (spec.editedGraph === undefined) return undefined;
  return { sources: spec.sources.length, hasLeftSink: formerWriter(spec, stage) !== undefined };
}

/** Whether the outputs of a record went to a sink that another stage writes now. */
export function isForFormerSink(record: WalRecord, spec: Graph, stage: number): boolean {
  return layoutOf(spec, stage)?.hasLeftSink === true && !recordState(record).layout?.hasLeftSink;
}

/** The number that a producer has now, given the one that it had when the job had `sources`. */
export function presentProducer(
  spec: Graph,
  stage: number,
  producer: number,
  sources = spec.editedGraph?.firstSources ?? spec.sources.length,
): number {
  const hasMoved = producer >= sources && inputsOf(spec.stages, stage).includes(0);
  return hasMoved ? producer + spec.sources.length - sources : producer;
}

/** The record as the stage would write it now. It loses the outputs for a former sink. */
export function inPresentLayout(record: WalRecord, spec: Graph, stage: number): WalRecord {
  if (spec.editedGraph === undefined) return record;
  const state = recordState(record);
  const sources = state.layout?.sources ?? spec.editedGraph.firstSources;
  const moved = (producer: number): number => presentProducer(spec, stage, producer, sources);
  const added = moved(sources) - sources;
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
