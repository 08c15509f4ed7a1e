/**
 * Builds the graph that the web UI draws for a Python or SQL job: a box for each source, step and
 * sink, with its record counts.
 *
 * A Python file is planned as parts. Each part is a stage with several steps, and `part.of`
 * identifies its file. Any other operator is one box, and a pass-through stage (protocol `none`)
 * has no box. Stage 0 holds the sources, so stage `n` is `spec.stages[n - 1]`.
 */
import { shortCount } from '../core/index.ts';
import {
  allSinksOf,
  inputsOf,
  isPipe,
  type JobSpec,
  type PartStep,
  recordsIn,
  recordsOut,
  type StagePart,
  sourcesOfStage,
} from '../job/index.ts';
import { inputStages, type StageView } from '../leader/index.ts';
import type { JobFacts } from './facts.ts';
import type { StepGraph } from './view.ts';
import { type Linked, shortName, withViews } from './view-boxes.ts';

type GraphFacts = Omit<JobFacts, 'health'>;

/** Null for a job without Python steps. */
export function stepGraph(facts: GraphFacts): StepGraph | null {
  const { view, spec, costs = [] } = facts;
  if (!spec?.stages.some(({ part }) => part?.details?.length) || view.stages.length === 0)
    return null;
  // A suspended job has no counts until it is resumed from its logs.
  const hasCounts = view.stages.some(({ counts }) => counts.in !== undefined);
  const sources = sourceBoxes(spec, facts);
  const sinks = sinkBoxes(spec, facts);
  const steps = view.stages.slice(1).flatMap((stage) => boxesOf(spec, stage, view.stages));
  // A step that spans two parts is drawn in the later one.
  const byId = new Map([...sources, ...steps, ...sinks].map((box) => [box.id, box]));
  const unique = [...byId.values()];
  const all = withViews(unique, costs).flatMap((box) => inStages(box, steps, view.stages));
  const hasViews = all.some(({ kind }) => kind === 'output');
  // The views of a partitioned query are drawn once, but all of its stages do their work and are listed.
  const grouped = hasViews ? steps : all;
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

/** Until its views are known, a partitioned query has a box in each of its stages. */
function inStages(box: Linked, steps: readonly Linked[], stages: readonly StageView[]): Linked[] {
  const own = stages.filter(({ name }) =>
    steps.some(({ id, group }) => id === box.id && group === name),
  );
  if (box.kind !== 'sql' || own.length < 2) return [box];
  const idIn = (stage: StageView): string =>
    stage === own.at(-1) ? box.id : `${box.id} ${stage.name}`;
  const [{ from: queryInputs }] = steps.filter(({ id }) => id === box.id);
  return own.map((stage) => {
    const producers = own.filter((each) => inputStages(stages, stage.stage).includes(each.stage));
    return {
      ...box,
      id: idIn(stage),
      group: stage.name,
      counts: flowText(recordsIn(stage.counts), recordsOut(stage.counts)),
      warning: stage === own.at(-1) ? box.warning : '',
      from: producers.length === 0 ? queryInputs : producers.map(idIn),
    };
  });
}

function sourceBoxes(spec: JobSpec, { tasks }: GraphFacts): Linked[] {
  return spec.sources.map(({ file, isServerView }, i) => {
    const task = tasks.find(({ stage, index }) => stage === 0 && index === i);
    return {
      warning: '',
      group: null,
      id: sourceId(i),
      name: isPipe(file) ? 'stdin' : shortName(file),
      kind: 'source',
      counts: isServerView ? '' : `${shortCount(task?.counts.in ?? 0)} read`,
      from: [],
    };
  });
}

function sinkBoxes(spec: JobSpec, { view }: GraphFacts): Linked[] {
  return allSinksOf({ id: view.job, spec }).map(({ sink: { file, isServerView }, stage }) => {
    const isPassThrough = spec.stages[stage - 1].protocol === 'none';
    return {
      warning: '',
      group: null,
      id: `sink ${stage}`,
      name: isPipe(file) ? 'stdout' : shortName(file),
      kind: 'sink',
      counts: isServerView
        ? 'by the server'
        : `${shortCount(recordsOut(view.stages[stage].counts))} written`,
      from: isPassThrough ? producerIds(spec, stage) : outputIds(spec, stage, null),
      aliases: sinkNames(spec, stage),
    };
  });
}

/** What the Python files call the sink that stage `stage` writes. */
function sinkNames(spec: JobSpec, stage: number): string[] {
  const writer = spec.stages[stage - 1];
  return spec.stages.flatMap(({ name: producer, part }) => {
    const sinks = part?.outputs.filter(({ kind }) => kind === 'sink') ?? [];
    // An output that names no stages is written by its own part.
    const own = sinks.filter(({ stages }) =>
      stages.length === 0 ? producer === writer.name : stages.includes(writer.name),
    );
    return own.map(({ name }) => name);
  });
}

/** The boxes of the stage `own`: one for each Python step, or one for its operator. */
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
        from: producerIds(spec, stage),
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

/** The ids of the boxes that `name` stands for. It is a step or a source in the part's file. */
function idsNamed(spec: JobSpec, { of }: StagePart, name: string): string[] {
  return spec.stages.flatMap(({ part, name: consumer }) => {
    if (part?.of !== of) return [];
    const step = part.details?.find((each) => each.name === name);
    if (step !== undefined) return stepId(part, step);
    // What the file calls a source is fed by sources of the job, or by other stages.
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
function producerIds(spec: JobSpec, stage: number): string[] {
  const { name } = spec.stages[stage - 1];
  return inputsOf(spec.stages, stage).flatMap((from) =>
    from === 0 ? sourcesOfStage(spec, stage).map(sourceId) : outputIds(spec, from, name),
  );
}
