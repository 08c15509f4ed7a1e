/** Which channels the outputs of a part go to. */
import { present } from '../../core/index.ts';
import {
  consumersOf,
  type JobPlan,
  type StagePart,
  stageOf,
  stageSpecOf,
} from '../../job/index.ts';
import type { StageRoutes, TupleRoutes } from '../../kernels/index.ts';
import type { PartSlots } from '../../operator/index.ts';

/** A stage that consumes one output. */
export interface OutputConsumer {
  /** Its index among the consumer stages, which is also that of its routes. */
  readonly index: number;
  readonly tasks: number;
  /** The port of its first task. */
  readonly firstPort: number;
  /** Where the fields of its `keyBy` start in the `missing` counts. */
  readonly firstField: number;
  readonly isKeyed: boolean;
}

interface Output {
  readonly kind: 'sink' | 'part';
  readonly name: string;
  readonly consumers: readonly OutputConsumer[];
}

export class PartOutputs {
  readonly #outputs: readonly Output[];
  /** The `keyBy` fields of all consumer stages together. */
  readonly fields: number;
  readonly #slots = new WeakMap<TupleRoutes, PartSlots>();

  constructor(plan: JobPlan, stage: number, { outputs }: StagePart) {
    const consumers = new Map<string, OutputConsumer>();
    let [firstPort, firstField] = [0, 0];
    for (const [index, consumer] of consumersOf(plan, stage).entries()) {
      const { name, keyBy, part } = stageSpecOf(plan, consumer);
      const { tasks } = stageOf(plan, consumer);
      consumers.set(name, { index, tasks, firstPort, firstField, isKeyed: part?.mode === 'keyed' });
      firstPort += tasks;
      firstField += keyBy.length;
    }
    this.fields = firstField;
    this.#outputs = outputs.map(({ kind, name, stages }) => {
      const own = stages.map((each) => present(consumers.get(each), `${each} consumes ${name}`));
      return { kind, name, consumers: own };
    });
  }

  at(output: number): Output {
    return this.#outputs[output];
  }

  /** Whether the part has that output, and the output has that task. */
  has({ output, task }: { readonly output: number; readonly task: number }): boolean {
    const found = this.#outputs.at(output);
    if (found?.kind !== 'part') return found !== undefined && task === 0;
    return found.consumers.every(({ tasks }) => task < tasks);
  }

  /** The slot tables that the process routes by; undefined if no output is keyed. */
  slots(routes: TupleRoutes): PartSlots | undefined {
    const known = this.#slots.get(routes);
    if (known !== undefined) return known;
    const keyed = this.#outputs.flatMap(({ kind, name, consumers: [consumer] }) => {
      if (kind !== 'part' || !consumer.isKeyed) return [];
      return [[name, { tasks: consumer.tasks, table: [...routesTo(routes, consumer).slots] }]];
    });
    if (keyed.length === 0) return undefined;
    const slots: PartSlots = Object.fromEntries(keyed);
    this.#slots.set(routes, slots);
    return slots;
  }
}

/** The routes to one consumer stage alone. */
export function routesTo({ also = [], ...first }: TupleRoutes, to: OutputConsumer): StageRoutes {
  return [first, ...also][to.index];
}
