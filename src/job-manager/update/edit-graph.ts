/**
 * Gives a stored job the sources and sinks of its edited script, by the rules of `job/edited-graph.ts`. Pure.
 *
 *   stored    a.csv, b.csv -> script -> x.csv
 *   edited    c.csv, a.csv -> script -> y.csv, x.csv
 *   result    a.csv, (b.csv), c.csv -> script -> x-sink -> x.csv
 *                                            `-> y-sink -> y.csv
 */
import { present } from '../../core/index.ts';
import {
  allSinksOf,
  freeStageName,
  graphRevision,
  isPipe,
  type JobSink,
  type JobSpec,
  type NamedSink,
  passThrough,
  SCRIPT_STAGE,
  type SourceSpec,
  type StageSpec,
  sinksOf,
  takesControlLines,
} from '../../job/index.ts';
import { outputNameOf } from '../resolve/edit-facts.ts';
import { asName } from '../streams/expand-streams.ts';
import { numbersOf, type Origins } from './endpoint-origins.ts';

/** Why the graph of a job cannot be edited, as a clause; null if it can. */
export function whyGraphIsFixed(spec: JobSpec): string | null {
  const [script, ...others] = spec.stages;
  const feedsAllSinks = script.part?.outputs.length === sinksOf({ id: '', spec }).length;
  if (!feedsAllSinks || others.some(({ protocol }) => protocol !== 'none'))
    return 'it has several stages';
  if (spec.sources.some(({ file }) => isPipe(file))) return 'it reads stdin';
  if (spec.sources.some(({ isServerView }) => isServerView))
    return 'PostgreSQL refreshes one of its views';
  return spec.exactlyOnce ? null : 'it runs at-least-once';
}

/**
 * @param stored has the code of the edited script already
 * @param planned the edited job, as if it were new
 */
export function withEditedGraph(stored: JobSpec, planned: JobSpec, origins: Origins): JobSpec {
  const sourceNumbers = numbersOf(origins.sources, stored.sources.length);
  const sources = stored.sources.map((source, i) =>
    origins.sources.includes(i) ? source : removedSource(source),
  );
  for (const [i, source] of planned.sources.entries()) {
    if (origins.sources[i] >= 0) continue;
    // The first table of a database reads the others.
    const group = sourceNumbers.filter(
      (_, other) => planned.sources[other].readBy === source.readBy,
    );
    sources.push(source.readBy === undefined ? source : { ...source, readBy: Math.min(...group) });
  }
  const { stages, sinks, leavesSink } = withSinkStages(stored, planned, origins);
  const sinkNumbers = numbersOf(origins.sinks, allSinksOf({ id: '', spec: stored }).length);
  const writers = new Map(
    sinksOf({ id: '', spec: planned }).map((output, i) => [
      outputNameOf(output),
      sinks[sinkNumbers[i]].stage,
    ]),
  );
  stages[0] = connected(stored.stages[0], planned.stages[0], sourceNumbers, writers);

  const isChanged = origins.hasAdded || origins.hasRemoved || stored.editedGraph === undefined;
  const editedGraph = {
    firstSources: stored.sources.length,
    ...stored.editedGraph,
    revision: graphRevision(stored) + (isChanged ? 1 : 0),
    ...(leavesSink && { scriptWroteSink: true as const }),
  };
  // A version has switched by now, and a new sink must not wait for that again.
  const { replaces: _, sink, ...job } = stored;
  return { ...job, sources, stages, editedGraph, ...(sinks.length > 1 ? { sinks } : { sink }) };
}

function removedSource({ reload, splits, isReread, queriedAs, ...source }: SourceSpec): SourceSpec {
  return { ...source, follow: false, isExhausted: true, isRemoved: true };
}

/** All sinks of the edited job, and its stages with a pass-through stage for each sink that needs one. */
function withSinkStages(stored: JobSpec, planned: JobSpec, origins: Origins) {
  const [script] = stored.stages;
  const stages = [...stored.stages];
  const addWriter = (sink: string): string => {
    const name = freeStageName(sink, '-sink', stages);
    stages.push(passThrough(name, [script.name]));
    return name;
  };
  // A stateless script needs a log of its own to renumber its inputs.
  const needsWriter = origins.sinks.includes(-1) || script.type !== 'aggregate';
  const leavesSink = stages.length === SCRIPT_STAGE && needsWriter;
  const sinks = allSinksOf({ id: '', spec: stored }).map((output, i): NamedSink => {
    const name = output.name ?? sinkName(output);
    const isRemoved = !origins.sinks.includes(i) && !output.sink.removed;
    return {
      ...output.sink,
      name,
      stage: leavesSink ? addWriter(name) : stages[output.stage - 1].name,
      ...(output.name === null && { wasOnly: true }),
      ...(isRemoved && { removed: { hasControls: takesControlLines(output) } }),
    };
  });
  for (const [i, output] of sinksOf({ id: '', spec: planned }).entries()) {
    if (origins.sinks[i] >= 0) continue;
    const { committedBy: _, ...sink } = output.sink;
    const name = freeStageName(sinkName(output), '', sinks);
    sinks.push({ ...sink, name, stage: addWriter(name) });
  }
  return { stages, sinks, leavesSink };
}

function sinkName(output: JobSink): string {
  return asName(outputNameOf(output));
}

/** The stage of the script, with the edited inputs and outputs. `writers` has the stage for each output. */
function connected(
  stored: StageSpec,
  planned: StageSpec,
  sourceNumbers: readonly number[],
  writers: ReadonlyMap<string, string>,
): StageSpec {
  const { name, mode } = present(stored.part, 'the stored job is a script');
  const part = present(planned.part, 'the edited job is a script');
  const inputs = part.inputs.map((input) => ({
    ...input,
    numbers: input.numbers.map((number) => sourceNumbers[number]),
  }));
  const outputs = part.outputs.map((output) => {
    const writer = present(writers.get(output.name), 'each output has a sink');
    return { ...output, stages: writer === stored.name ? [] : [writer] };
  });
  const sources = sourceNumbers.toSorted((a, b) => a - b);
  return { ...stored, sources, part: { ...part, name, mode, inputs, outputs } };
}
