/**
 * Polls the two figures that limit how long a source may delay records in order to batch them.
 *
 * The job's freshness is how old its results may be, and `rainstorm update` can change it at any
 * time. The sinks use up part of that time to deliver results. Both figures go to the source's
 * `Rest`, which computes the delay. They are read from HyDFS, so it does not matter on which nodes
 * the command and the sinks run.
 */
import { boundSink } from '../../connectors/index.ts';
import { processEnvironment, reasonOf, sleep } from '../../core/index.ts';
import {
  commitGroupOf,
  defaultFreshness,
  dependsOnArrivalOrder,
  type JobSink,
  queryStagesOf,
  readFreshness,
  sinksOf,
  sourceReaders,
  sourcesReadBy,
  writersOf,
} from '../../job/index.ts';
import { deliveryLogBytes, readDelivery } from '../delivery/delivery-log.ts';
import type { TaskContext } from '../tasks/task-context.ts';
import type { Rest } from './rest.ts';

const POLL_MS = 1000;
/** The next delivery is assumed to be as slow as the slowest of this many recent ones. */
const DELIVERIES_KEPT = 3;
/**
 * The source cannot time a query behind another stage, so it leaves that query this share of the
 * freshness.
 */
const LATER_QUERY_SHARE = 0.4;

export class FreshnessWatch {
  /** The job's freshness, even if its sources cannot rest. */
  freshnessMs = 0;
  readonly #context: TaskContext;
  readonly #rest: Rest;
  readonly #defaultMs: number;
  readonly #canRest: boolean;
  readonly #hasLaterQuery: boolean;
  /** The external sinks that run a delivery. */
  readonly #sinks: readonly JobSink[];
  #loggedBytes = 0;
  #deliveredBytes = 0;
  #deliveriesMs: number[] = [];

  /** @throws USAGE */
  constructor(context: TaskContext, rest: Rest) {
    const { plan, attempt, services } = context;
    const readers = sourcesReadBy(plan.spec, attempt.index).flatMap((source) =>
      sourceReaders(plan.spec.stages, source),
    );
    const queryStages = queryStagesOf(plan.spec, attempt.index);
    this.#context = context;
    this.#rest = rest;
    this.#defaultMs = defaultFreshness(services.environmentOf?.(plan.id) ?? processEnvironment());
    this.#canRest = !dependsOnArrivalOrder(plan.spec);
    this.#hasLaterQuery = queryStages.some((stage) => !readers.includes(stage));
    this.#sinks = sinksOf(plan).filter(runsDelivery).flatMap(writersOf);
  }

  /** Looks once a second until `signal` aborts, and calls `looked` each time. */
  async run(signal: AbortSignal, looked: () => void): Promise<void> {
    const { services, log } = this.#context;
    for (;;) {
      await sleep(services.clock, POLL_MS, signal);
      if (signal.aborted) return;
      // While a replica is unavailable, the previous values are good enough.
      await this.look().catch((error: unknown) => {
        if (!signal.aborted) log.warn('could not read the freshness', { reason: reasonOf(error) });
      });
      looked();
    }
  }

  async look(): Promise<void> {
    const { plan, services } = this.#context;
    this.freshnessMs = (await readFreshness(services.fs, plan.id)) ?? this.#defaultMs;
    this.#rest.freshnessMs = this.#canRest ? this.freshnessMs : 0;
    if (this.#rest.freshnessMs === 0) return;
    await this.#lookAtSinks();
    const laterQueryMs = this.#hasLaterQuery ? LATER_QUERY_SHARE * this.freshnessMs : 0;
    this.#rest.onwardMs = laterQueryMs + Math.max(0, ...this.#deliveriesMs);
  }

  /** Records how long the slowest sink took, if anything was delivered since the last look. */
  async #lookAtSinks(): Promise<void> {
    const { fs } = this.#context.services;
    const lengths = await Promise.all(this.#sinks.map((sink) => deliveryLogBytes(fs, sink)));
    const loggedBytes = lengths.reduce((sum, length) => sum + length, 0);
    if (loggedBytes === this.#loggedBytes) return;
    const states = await Promise.all(this.#sinks.map((sink) => readDelivery(fs, sink)));
    this.#loggedBytes = loggedBytes;
    const deliveredBytes = states.reduce((sum, { delivered }) => sum + delivered, 0);
    if (deliveredBytes === this.#deliveredBytes) return;
    this.#deliveredBytes = deliveredBytes;
    const slowestMs = Math.max(...states.map(({ tookMs = 0 }) => tookMs));
    this.#deliveriesMs = [...this.#deliveriesMs.slice(1 - DELIVERIES_KEPT), slowestMs];
  }
}

/** Whether a sink is external. Of sinks that commit together, only the first runs the delivery. */
function runsDelivery(output: JobSink): boolean {
  if (boundSink(output) === null) return false;
  return output.sink.committedBy === undefined || commitGroupOf(output)[0].name === output.name;
}
