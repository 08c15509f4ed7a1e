/** Calls `decide` as `job-manager/commands.ts` does, with recorded answers in place of the inspections. */
import { Fault } from '../../src/core/index.ts';
import { decide } from '../../src/job-manager/decide/decide.ts';
import type { Facts } from '../../src/job-manager/decide/facts.ts';
import type { Decision, Question } from '../../src/job-manager/decide/plan.ts';

/** Has the `command`, its first `facts`, and each answer under the name of its question. All are plain JSON. */
export type RecordedDecision = Record<string, unknown>;

export interface Recording {
  /** The rows of the sink before the command. */
  readonly rows: string;
  /** A line may lead to several, as when a run follows an update. */
  readonly decisions: readonly RecordedDecision[];
}

/** The name has the arguments on which the answer depends, so that no question gets the answer to another. */
export function nameOfQuestion(question: Question): string {
  const words = [question.topic === 'outputs' ? question.fact : question.topic];
  if ('role' in question) words.push(question.role.kind);
  if ('role' in question && question.role.rebuilt !== null) words.push('rebuilding');
  if ('start' in question) words.push(question.start.kind);
  if ('choice' in question)
    words.push(`again=${question.choice.again}`, `dropped=${question.choice.dropped}`);
  if ('earlier' in question) words.push(`earlier=${question.earlier.kind}`);
  return words.join(' ');
}

export function replay(recorded: RecordedDecision): Exclude<Decision, Question> {
  const { command, facts: first, ...answers } = JSON.parse(JSON.stringify(recorded), revive);
  let facts: Facts = first;
  for (;;) {
    const decision = decide(facts, command);
    if (decision.kind !== 'inspect') return decision;
    const name = nameOfQuestion(decision);
    const answer = answers[name];
    if (answer === undefined) throw new Error(`decide asks for "${name}", which is not recorded`);
    delete answers[name]; // a repeated question would otherwise loop forever
    if (answer?.$thrown)
      return { kind: 'refuse', obstacles: [...(decision.obstacles ?? []), answer.$thrown] };
    facts = withAnswer(facts, decision, answer);
  }
}

/** Every combination has one sink. */
function withAnswer(facts: Facts, question: Question, answer: unknown): Facts {
  if (question.topic !== 'outputs') return { ...facts, [question.topic]: answer };
  return { ...facts, outputs: [{ ...facts.outputs?.[0], [question.fact]: answer }] };
}

/** Reverses the encoding of `tap.ts`. */
function revive(_: string, value: unknown): unknown {
  if (value?.$map) return new Map(value.$map);
  return value?.$fault ? new Fault(value.$fault, value.parameters) : value;
}
