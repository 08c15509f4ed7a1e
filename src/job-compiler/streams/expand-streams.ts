/**
 * Turns a job as the user has *written* it into the graph that is *stored*. A Python file is one written stage, but
 * its plan may split it into several *parts*, and it may declare sources and sinks of its own. This is a pure
 * function of the job and of those plans.
 *
 * 1. A Python stage becomes one stage for each part of its plan, in its place. The first keyed part
 *    keeps the written name, or else the first stateful part, or else the first.
 * 2. The sources that the files declare follow the written ones, which keep their numbers.
 * 3. A part writes a sink itself if that is its only output and no other part feeds the sink. Otherwise
 *    a pass-through stage is added after all written stages, so `writtenStage` still numbers those.
 */
import { tagConnectors } from '../../connectors/index.ts';
import { present } from '../../core/index.ts';
import {
  freeStageName,
  type JobSpec,
  NAME_MAX,
  type NamedSink,
  type PartInput,
  type PartOutput,
  type PartStep,
  type PlanRequest,
  passThrough,
  SOURCE_STAGE,
  type SourceSpec,
  type StagePart,
  type StageSpec,
  urlScheme,
} from '../../job/index.ts';
import type {
  DescribedSink,
  DescribedSource,
  DescribedStep,
  PlannedPart,
  StreamDescription,
} from '../../operator/index.ts';
import { type Connected, connectStreams } from './connect-streams.ts';
import {
  declaredSink,
  declaredSource,
  followed,
  pathlessSource,
  pathOf,
} from './declared-files.ts';
import { partSettings } from './part-settings.ts';

/** The name of a written sink that has none, once the job has others. */
const ONLY_SINK = 'output';
/** The flags of a described step that are stored with the job. */
const STEP_FLAGS = [
  'handlesLate',
  'hasHistory',
  'overTable',
  'byArrival',
  'ignoresOrder',
  'isAsOf',
  'stateful',
] as const;

export interface StreamPlan {
  readonly stream: StreamDescription;
  readonly request: PlanRequest;
  readonly parts: readonly PlannedPart[];
}

/** The plan without parallelism, which a description contains. */
export function singlePartPlan(stream: StreamDescription): StreamPlan {
  return { stream, request: { parallel: false, splitSources: [] }, parts: stream.plan };
}

/**
 * @param plans by written stage; null where the operator is no Python stream
 * @throws what `connectStreams`, `declaredSource` and `declaredSink` throw
 */
export function expandStreams(written: JobSpec, plans: readonly (StreamPlan | null)[]): JobSpec {
  const connected = connectStreams(
    written,
    plans.map((plan) => plan?.stream ?? null),
  );
  if (plans.every((plan) => plan === null)) return written;
  return tagConnectors(new Expansion(written, plans, connected).spec());
}

class Expansion {
  readonly #written: JobSpec;
  readonly #plans: readonly (StreamPlan | null)[];
  readonly #connected: Connected;
  /** The stage names that are in use. */
  readonly #taken: { readonly name: string }[];
  /** The stored name of each part's stage. */
  readonly #names = new Map<PlannedPart, string>();
  readonly #sources: SourceSpec[];
  readonly #sinks: NamedSink[] = [];
  readonly #passThroughs: StageSpec[] = [];
  /** For each sink of a Python file that ends in a file: its pass-through stage, if it has one. */
  readonly #writers = new Map<DescribedSink, readonly string[]>();

  constructor(written: JobSpec, plans: readonly (StreamPlan | null)[], connected: Connected) {
    this.#written = written;
    this.#plans = plans;
    this.#connected = connected;
    this.#sources = [...connected.sources];
    this.#taken = [...written.stages];
  }

  spec(): JobSpec {
    const { sink: _, sinks: __, ...job } = this.#written;
    for (const [i, plan] of this.#plans.entries())
      if (plan !== null) this.#nameParts(job.stages[i].name, plan.parts);
    this.#addSinks();
    const stages = job.stages.flatMap((stage, i) => {
      const plan = this.#plans[i];
      if (plan !== null) return this.#partStages(i, plan);
      const { numbers, stages: from } = this.#connected.inputs[i];
      return withInputs(
        stage,
        numbers,
        from.flatMap((each) => this.#producers(each)),
      );
    });
    const all = shortened([...stages, ...this.#passThroughs], this.#sources.length);
    const graph = { ...job, sources: this.#sources, stages: all };
    if (this.#sinks.length > 1) return { ...graph, sinks: this.#sinks };
    const { name, stage, ...sink } = present(this.#sinks.at(0), 'a Python file has a sink');
    return { ...graph, sink };
  }

  #nameParts(name: string, parts: readonly PlannedPart[]): void {
    const main =
      parts.find(({ mode }) => mode === 'keyed') ??
      parts.find(({ stateful }) => stateful) ??
      parts[0];
    for (const part of parts) {
      const suffix = `-${asName(part.name)}`;
      this.#names.set(part, part === main ? name : this.#newName(name, suffix));
    }
  }

  #newName(base: string, suffix: string): string {
    const name = freeStageName(base, suffix, this.#taken);
    this.#taken.push({ name });
    return name;
  }

  #stageOf(part: PlannedPart | undefined): string {
    return present(part && this.#names.get(part), 'a plan names only its own parts');
  }

  #addSinks(): void {
    for (const { name, sink, stage } of this.#connected.sinks) {
      const plan = this.#plans[stage - 1];
      const named = { ...sink, name: name ?? ONLY_SINK };
      if (plan === null)
        this.#sinks.push({ ...named, stage: this.#written.stages[stage - 1].name });
      else this.#addSink(plan, pathlessSink(plan), named);
    }
    for (const plan of this.#plans.filter((each) => each !== null)) {
      for (const sink of plan.stream.sinks) {
        if (sink.path === null) continue;
        const name = freeStageName(asName(sink.name), '', this.#sinks);
        this.#addSink(plan, sink, { ...declaredSink(this.#written, sink, sink.path), name });
      }
    }
  }

  #addSink(plan: StreamPlan, described: DescribedSink, sink: Omit<NamedSink, 'stage'>): void {
    const parts = partsFeeding(plan, described);
    const from = parts.map((part) => this.#stageOf(part));
    const isDirect = parts.length === 1 && parts[0].outputs.length === 1;
    const stage = isDirect ? from[0] : this.#newName(sink.name, '-sink');
    if (!isDirect) this.#passThroughs.push(passThrough(stage, from));
    this.#writers.set(described, isDirect ? [] : [stage]);
    this.#sinks.push({ ...sink, stage });
  }

  /** The stored stages that produce the output of written stage `i`. */
  #producers(i: number): string[] {
    const plan = this.#plans[i];
    if (plan === null) return [this.#written.stages[i].name];
    return partsFeeding(plan, pathlessSink(plan)).map((part) => this.#stageOf(part));
  }

  /** The stored stages that consume the output of written stage `i`. */
  #consumers(i: number): string[] {
    return this.#plans.flatMap((plan, j) => {
      if (!this.#connected.inputs[j].stages.includes(i)) return [];
      if (plan === null) return this.#written.stages[j].name;
      const source = pathlessSource(this.#written, plan.stream)?.name ?? '';
      const readers = plan.parts.filter(({ sources }) => sources.includes(source));
      return readers.map((part) => this.#stageOf(part));
    });
  }

  #partStages(i: number, plan: StreamPlan): StageSpec[] {
    const written = this.#written.stages[i];
    const { stream, parts, request } = plan;
    const inputs = stream.sources.map((source) => this.#addInput(i, source));
    const hasConnector = this.#sources.some(({ file }) => urlScheme(file));
    return parts.map((planned) => {
      const { name, mode, steps, reason } = planned;
      const part: StagePart = {
        of: written.name,
        name,
        mode,
        plan: request,
        steps,
        reason,
        details: stream.steps
          .filter((step) => steps.includes(step.name))
          .map((step) => detailsOf(step, hasConnector)),
        inputs: inputs.filter(({ source }) => planned.sources.includes(source)),
        outputs: planned.outputs.map((output) => this.#outputOf(i, plan, output)),
      };
      const upstream = parts.filter((each) => hasOutput(each, 'part', name));
      const from = [
        ...part.inputs.flatMap(({ stages }) => stages),
        ...upstream.map((each) => this.#stageOf(each)),
      ];
      const stage = {
        ...written,
        ...partSettings(written, planned, this.#written),
        name: this.#stageOf(planned),
        part,
      };
      return withInputs(
        stage,
        part.inputs.flatMap(({ numbers }) => numbers),
        from,
      );
    });
  }

  #addInput(i: number, source: DescribedSource): PartInput {
    const path = pathOf(this.#written, source);
    if (path !== null) {
      this.#sources.push(declaredSource(this.#written.stages[i].name, source, path));
      return { source: source.name, numbers: [this.#sources.length - 1], stages: [] };
    }
    const { numbers, stages } = this.#connected.inputs[i];
    for (const number of source.follow ? numbers : []) {
      this.#sources[number] = followed(this.#sources[number]);
    }
    return {
      source: source.name,
      numbers,
      stages: stages.flatMap((each) => this.#producers(each)),
    };
  }

  #outputOf(
    i: number,
    { stream, parts }: StreamPlan,
    { kind, name }: PlannedPart['outputs'][number],
  ): PartOutput {
    if (kind === 'part') {
      return { kind, name, stages: [this.#stageOf(parts.find((part) => part.name === name))] };
    }
    const sink = present(
      stream.sinks.find((each) => each.name === name),
      'a plan names only its own sinks',
    );
    const last = sink.steps.at(-1);
    const after = last === undefined ? sink.source : stream.steps[last].name;
    const stages = this.#writers.get(sink) ?? this.#consumers(i);
    return { kind, name, stages, ...(after !== null && { after }) };
  }
}

function pathlessSink({ stream }: StreamPlan): DescribedSink {
  return present(
    stream.sinks.find(({ path }) => path === null),
    'a connected file has a sink without a path',
  );
}

function partsFeeding({ parts }: StreamPlan, sink: DescribedSink): PlannedPart[] {
  return parts.filter((part) => hasOutput(part, 'sink', sink.name));
}

function hasOutput({ outputs }: PlannedPart, kind: PartOutput['kind'], name: string): boolean {
  return outputs.some((output) => output.kind === kind && output.name === name);
}

/** @param hasConnector a source of the job may have to know the kind of each clock (`arrival-order.ts`) */
function detailsOf(step: DescribedStep, hasConnector: boolean): PartStep {
  const { name, kind, inputs = [], digest } = step;
  const clock = hasConnector && kind === 'timed' && { byArrival: false };
  const flags = STEP_FLAGS.filter((flag) => step[flag] === true).map((flag) => [flag, true]);
  return { name, kind, inputs, ...clock, ...Object.fromEntries(flags), ...(digest && { digest }) };
}

/** A Python name as a part of the name of a stage or a sink. */
export function asName(text: string): string {
  const plain = text.replace(/[^A-Za-z0-9._-]+/g, '-').replace(/^[^A-Za-z0-9]+|-+$/g, '');
  return plain.slice(0, NAME_MAX / 2) || 'part';
}

/** Makes `stage` read the sources with these `numbers`, and the named `stages`. */
function withInputs(
  stage: StageSpec,
  numbers: readonly number[],
  stages: readonly string[],
): StageSpec {
  const from = [...new Set(numbers.length > 0 ? [SOURCE_STAGE, ...stages] : stages)];
  return { ...stage, from, sources: numbers.toSorted((a, b) => a - b) };
}

/** Leaves out what is the default, as `storedGraph` does: the previous stage, and all sources. */
function shortened(stages: readonly StageSpec[], sourceCount: number): StageSpec[] {
  return stages.map(({ sources = [], ...stage }, i) => {
    const previous = i === 0 ? SOURCE_STAGE : stages[i - 1].name;
    const from = stage.from.length === 1 && stage.from[0] === previous ? [] : stage.from;
    const isSelection = sources.length > 0 && sources.length < sourceCount;
    return { ...stage, from, ...(isSelection && { sources }) };
  });
}
