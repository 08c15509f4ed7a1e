/** The steps of a job's Python files as a graph, with the sources, other operators and sinks around them. */
import { shortCount } from '../core/index.ts';
import {
  inputsOf,
  isPipe,
  type JobSpec,
  type PartStep,
  type StagePart,
  sinksOf,
  sourcesOfStage,
} from '../job/index.ts';
import { recordsIn, recordsOut, type StageView } from '../leader/index.ts';
import type { JobFacts } from './facts.ts';
import type { StepGraph } from './view.ts';
import { type Linked, shortName, withViews } from './view-boxes.ts';

/** Null for a job without Python steps. */
export function stepGraph({ view, spec, tasks, costs = [] }: JobFacts): StepGraph | null {
  if (!spec?.stages.some(({ part }) => part?.details?.length) || view.stages.length === 0)
    return null;
  // A suspended job has none until it is resumed from its logs.
  const hasCounts = view.stages.some(({ counts }) => counts.in !== undefined);
  const ends = { warning: '', group: null };
  const sources = spec.sources.map(({ file }, i): Linked => {
    const read = tasks.find(({ stage, index }) => stage === 0 && index === i)?.counts.in ?? 0;
    const name = isPipe(file) ? 'stdin' : shortName(file);
    return {
      ...ends,
      id: sourceId(i),
      name,
      kind: 'source',
      counts: `${shortCount(read)} read`,
      from: [],
    };
  });
  const sinks = sinksOf({ id: view.job, spec }).map(({ sink: { file }, stage }): Linked => {
    const name = isPipe(file) ? 'stdout' : shortName(file);
    const counts = `${shortCount(recordsOut(view.stages[stage].counts))} written`;
    const from =
      spec.stages[stage - 1].protocol === 'none'
        ? feeding(spec, stage)
        : outputIds(spec, stage, null);
    return {
      ...ends,
      id: `sink ${stage}`,
      name,
      kind: 'sink',
      counts,
      from,
      aliases: sinkNames(spec, stage),
    };
  });
  const steps = view.stages.slice(1).flatMap((stage) => boxesOf(spec, stage, view.stages));
  // A step that spans two parts is drawn in the later one.
  const written = [
    ...new Map([...sources, ...steps, ...sinks].map((box) => [box.id, box])).values(),
  ];
  const all = withViews(written, costs);
  const hasViews = all.some(({ kind }) => kind === 'output');
  // All three parts of a partitioned query do its work.
  const grouped = hasViews ? steps : written;
  const groups = view.stages.filter(({ name }) => grouped.some(({ group }) => group === name));
  return {
    boxes: all.map(({ from, inputs, aliases, ...box }) =>
      hasCounts ? box : { ...box, counts: '' },
    ),
    edges: all.flatMap(({ id, from }) => [...new Set(from)].map((each) => [each, id] as const)),
    groups: groups.map(({ name, tasks, sharing = tasks }) => ({
      id: name,
      label: `${name} ×${sharing}`,
    })),
    ...(hasViews && { hasViews }),
  };
}

/** What the Python files call the sink that stage `stage` writes. */
function sinkNames(spec: JobSpec, stage: number): string[] {
  const writer = spec.stages[stage - 1];
  return spec.stages.flatMap(({ name: producer, part }) => {
    const sinks = part?.outputs.filter(({ kind }) => kind === 'sink') ?? [];
    const own = sinks.filter(({ stages }) =>
      stages.length === 0 ? producer === writer.name : stages.includes(writer.name),
    );
    return own.map(({ name }) => name);
  });
}

function boxesOf(spec: JobSpec, own: StageView, stages: readonly StageView[]): Linked[] {
  const { stage, name, kind, counts } = own;
  const { part, protocol } = spec.stages[stage - 1];
  if (protocol === 'none') return [];
  if (part === undefined) {
    const flow = flowText(recordsIn(counts), recordsOut(counts));
    return [
      {
        id: `stage ${name}`,
        name,
        kind,
        counts: flow,
        warning: '',
        group: null,
        from: feeding(spec, stage),
      },
    ];
  }
  return (part.details ?? []).map((step) => {
    // A partitioned query takes its records in one stage, and gives its results in another.
    const counting =
      step.kind === 'sql' ? stages.filter((each) => each.part?.of === part.of) : [own];
    const total = (what: 'in' | 'out' | 'late'): number =>
      counting.reduce((sum, each) => sum + (each.counts[`${step.name}.${what}`] ?? 0), 0);
    const late = total('late');
    const inputs = step.inputs.map((input) => idsNamed(spec, part, input));
    return {
      id: stepId(part, step),
      name: step.name,
      kind: step.kind,
      counts: flowText(total('in'), total('out')),
      warning: late === 0 ? '' : `${shortCount(late)} late`,
      group: name,
      from: inputs.flat(),
      inputs,
    };
  });
}

function flowText(taken: number, out: number): string {
  return `${shortCount(taken)} in, ${shortCount(out)} out`;
}

function sourceId(source: number): string {
  return `source ${source}`;
}

function stepId({ of }: StagePart, { name }: PartStep): string {
  return `step ${of} ${name}`;
}

/** The boxes behind `name`, a step or a source of the Python file that `part` belongs to. */
function idsNamed(spec: JobSpec, { of }: StagePart, name: string): string[] {
  return spec.stages.flatMap(({ part, name: consumer }) => {
    if (part?.of !== of) return [];
    const step = part.details?.find((each) => each.name === name);
    if (step !== undefined) return stepId(part, step);
    const { numbers = [], stages = [] } = part.inputs.find(({ source }) => source === name) ?? {};
    const producers = stages.map(
      (each) => spec.stages.findIndex((stage) => stage.name === each) + 1,
    );
    return [
      ...numbers.map(sourceId),
      ...producers.flatMap((stage) => outputIds(spec, stage, consumer)),
    ];
  });
}

/** The boxes whose results stage `stage` sends to the stage `consumer`, or to its own sink. */
function outputIds(spec: JobSpec, stage: number, consumer: string | null): string[] {
  const { name, part } = spec.stages[stage - 1];
  if (part === undefined) return [`stage ${name}`];
  const outputs = part.outputs.filter(
    ({ stages }) => consumer === null || stages.includes(consumer),
  );
  return outputs.flatMap(({ after }) => (after === undefined ? [] : idsNamed(spec, part, after)));
}

/** The boxes that feed stage `stage`, which is no part of a Python file. */
function feeding(spec: JobSpec, stage: number): string[] {
  const { name } = spec.stages[stage - 1];
  return inputsOf(spec.stages, stage).flatMap((from) =>
    from === 0 ? sourcesOfStage(spec, stage).map(sourceId) : outputIds(spec, from, name),
  );
}
