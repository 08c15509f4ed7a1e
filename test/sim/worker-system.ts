/**
 * An external system that several tasks deliver to. As a topic or a table does, it commits each batch together with
 * its writer's progress, and fences that writer's earlier epochs. Some writers are much slower than others.
 */
import * as z from 'zod';
import type { Connector } from '../../src/connectors/connector.ts';
import { fenced, unavailable } from '../../src/connectors/external/errors.ts';
import { DEFAULT_BATCH, type Destination } from '../../src/connectors/index.ts';
import { connectors } from '../../src/connectors/registry.ts';
import { between, type Clock, type Random, sleep, unit } from '../../src/core/index.ts';
import {
  type JobPlan,
  type JobSpec,
  planJob,
  sinksOf,
  withSinks,
  writingTasks,
} from '../../src/job/index.ts';
import { passThrough } from '../../src/job/written-graph.ts';
import type { SimTime } from './hydfs-time.ts';

const KIND = 'simulated';
const URL = `${KIND}://results`;
/** The longest way to the system and back, for each writer one of these. */
const WAYS_MS = [3, 30, 400];
/** Longer than a pause waits for a delivery. */
const OUTAGE_MS_MAX = 20_000;
/** Some systems collect results, as a folder of parts does, for longer than a job may take. */
const COLLECTING_MS = 3_600_000;

interface Caller {
  readonly id: string;
  readonly url: string;
  readonly clock: Clock;
  readonly signal: AbortSignal;
}

interface Writer {
  readonly wayMs: number;
  readonly downUntil: number;
  epoch: number;
  delivered: number;
}

interface SimSystemOptions {
  readonly hasOutages: boolean;
  /** How long it collects results. By default, the seed decides. */
  readonly waitMs?: number;
}

export class SimSystem {
  /** The results in the order of their commits. */
  readonly lines: string[] = [];
  readonly writers = new Map<string, Writer>();
  readonly #time: SimTime;
  readonly #random: Random;
  readonly #hasOutages: boolean;
  readonly #waitMs: number;

  constructor(time: SimTime, random: Random, { hasOutages, waitMs }: SimSystemOptions) {
    this.#time = time;
    this.#random = random;
    this.#hasOutages = hasOutages;
    this.#waitMs = waitMs ?? (unit(random) < 0.25 ? COLLECTING_MS : 0);
  }

  /** Makes it one of the connectors, until the result is called. */
  register(): () => void {
    const sink = {
      options: z.strictObject({}),
      guarantee: () => 'exactly-once',
      batch: () => ({ ...DEFAULT_BATCH, waitMs: this.#waitMs }),
      check: async () => null,
      open: (caller: Caller, { epoch }: { readonly epoch: number }) => this.#open(caller, epoch),
    };
    const all = connectors as Connector[];
    all.push({ kind: KIND, schemes: [KIND], sink });
    return () => void all.pop();
  }

  async #open(caller: Caller, epoch: number): Promise<Destination> {
    const writer = this.writers.get(caller.id) ?? this.#newWriter();
    this.writers.set(caller.id, writer);
    const reach = async (): Promise<void> => {
      await sleep(caller.clock, between(this.#random, 0, writer.wayMs), caller.signal);
      if (this.#time.now < writer.downUntil) throw unavailable(caller, 'it is down');
      if (writer.epoch > epoch) throw fenced(caller, { epoch, newest: writer.epoch });
    };
    await reach();
    writer.epoch = epoch;
    return {
      delivered: writer.delivered,
      append: async ({ to, records }) => {
        await reach();
        this.lines.push(...records.map(String));
        writer.delivered = to;
        if (unit(this.#random) < 0.05) throw unavailable(caller, 'its answer was lost');
        return [];
      },
      close: async () => undefined,
    };
  }

  #newWriter(): Writer {
    const random = this.#random;
    const isDown = this.#hasOutages && unit(random) < 0.5;
    return {
      wayMs: WAYS_MS[between(random, 0, WAYS_MS.length)],
      downUntil: isDown ? between(random, 0, OUTAGE_MS_MAX) : 0,
      epoch: 0,
      delivered: 0,
    };
  }
}

/** The plan with that system as its sink, to which each task of the last stage delivers. */
export function withSystem(plan: JobPlan): JobPlan {
  const [output] = sinksOf(plan);
  const connector = { kind: KIND, options: {} };
  const sink = { ...output.sink, file: URL, connector, writers: { count: writingTasks(output) } };
  return planJob(plan.id, withSinks(plan.spec, [sink]));
}

/** The spec after an edit that gives the sink of a stateful last stage to a pass-through stage. */
export function withTakeover(spec: JobSpec): JobSpec {
  const stage = spec.stages.length;
  return {
    ...spec,
    stages: [
      ...spec.stages,
      { ...passThrough('out-sink', [spec.stages[stage - 1].name]), run: 'pass' },
    ],
    editedGraph: {
      revision: 1,
      firstSources: spec.sources.length,
      formerWriters: [{ stage, successor: stage + 1, hadLog: true }],
      removedStages: [],
      groupWriters: [],
    },
  };
}
