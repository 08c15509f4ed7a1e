/** Decides which step caused a difference between two runs, and why. These functions are pure. */
import { traitsOf } from '../../job/index.ts';
import type { DescribedSource, DescribedStep } from '../../operator/index.ts';

export interface Outline {
  readonly sources: readonly Pick<DescribedSource, 'name' | 'path'>[];
  readonly steps: readonly (Pick<DescribedStep, 'name' | 'inputs'> & { readonly kind?: string })[];
}

/** A step's call of a function that reads the clock or random numbers. */
export interface Call {
  readonly step: number;
  readonly kind: 'clock' | 'randomness';
  readonly name: string;
  readonly place: string;
}

export interface Cause {
  readonly kind: Call['kind'] | 'external' | 'source' | 'undeclared-state';
  readonly text: string;
}

/**
 * Follows a difference upstream from the step `last`. A difference that a later step removes is harmless, so it is
 * not the first differing step of the file that counts.
 */
export function originOf(graph: Outline, last: number, differs: (step: number) => boolean): number {
  const { inputs = [] } = graph.steps[last];
  const upstream = graph.steps.findIndex(({ name }, i) => inputs.includes(name) && differs(i));
  return upstream < 0 ? last : originOf(graph, upstream, differs);
}

export interface Evidence {
  readonly graph: Outline;
  readonly step: number;
  readonly calls: readonly Call[];
  /** The step gave the same output in a second undisturbed run. */
  readonly isRepeatable: boolean;
}

export function causeOf({ graph, step, calls, isRepeatable }: Evidence): Cause {
  const { name, kind, inputs = [] } = graph.steps[step];
  // A seeded generator is repeatable, but starts over after a kill. The clock is not repeatable.
  const own = calls.filter((call) => call.step === step);
  const call =
    own.find((each) => each.kind === 'randomness') ?? (isRepeatable ? undefined : own.at(0));
  if (call !== undefined) {
    const remedy =
      call.kind === 'clock'
        ? 'use a time from the record instead'
        : 'derive the value from the record instead, for example with hashlib';
    const text = `${call.kind === 'clock' ? 'the clock' : call.kind}. ${name} calls ${call.name}() in ${call.place}; ${remedy}`;
    return { kind: call.kind, text };
  }
  const source = graph.sources.find(
    (each) => inputs.includes(each.name) && traitsOf(each.path ?? '-').holds === 'calls',
  );
  if (source !== undefined) {
    const text = `the source function of ${source.name}, or state in ${name}. A position must always resume at the same record; replace the source with --source ${source.name}=FILE to test ${name} alone`;
    return { kind: 'source', text };
  }
  if (!isRepeatable) {
    const text = `a value that changes from run to run, even without kills. Look for the clock or randomness at import time or inside a library, and for files or services that ${name} reads`;
    return { kind: 'external', text };
  }
  const batches = kind === 'batch' ? ' Its results must not depend on where a batch ends.' : '';
  const text = `undeclared state. ${name} is repeatable when it is undisturbed, so it probably remembers earlier records in something that RainStorm cannot restore, such as a library object, a cache or a file.${batches} Keep the state in aggregate() or process(), or declare stateful=True`;
  return { kind: 'undeclared-state', text };
}
