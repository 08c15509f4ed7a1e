/**
 * One attempt of a task that runs an operator.
 *
 *   channels -> inbox -> pipeline (operator, then commit) -> outputs (channels or a sink)
 *
 * `start` recovers from the task's log and connects these parts. After that, every event calls
 * `#resume`, which feeds the pipeline and checks whether the task is done. A marker is a batch
 * without records that signals something to a SQL query, such as the end of its input.
 *
 * Invariants
 * T1  The log (or sink) is opened with this attempt's epoch before it is read. That fences older
 *     attempts, so what is read is final.
 * T2  Channels are accepted only after recovery, at the recovered committed sequence numbers, and
 *     once the task's own channels are open. Readiness spreads from the last stage to the sources.
 * T3  Inputs are acknowledged only by `Inbox.committed`, which only the commit's promise calls.
 * T4  The task finishes when every producer's end is durable, then the operator's final output, and
 *     every output has been acknowledged by its receiver.
 * T5  `stop` releases everything this attempt owns: operators, ports, pipeline. It is the only
 *     exit, even after a failure or a fence.
 * T6  An operator's final output is accepted only if it is known to reflect all input. A stateful
 *     operator is restored; any other must have seen all input in this attempt. The final output of
 *     an ordered part depends on no input.
 * T7  A pause is short: queued input is processed for `DRAIN_MS`, then only submitted batches are
 *     awaited, for `GIVEN_MS`. The rest is left to the next attempt.
 * T8  Where state moves with the keys, a batch waits for the state it needs, and the end waits for
 *     pending handovers and imports (`state-moves.ts`).
 * T9  Each process that restores a query gets a batch, even if no input follows.
 * T10 A query's large flush takes one marker and one commit for each part. The query makes one
 *     part while the previous one is committed. Input, the end and a move of its state wait.
 *     The same holds for the history of a `timed` step.
 */
import { type Fault, failpoint } from '../../core/index.ts';
import { stageSpecOf, type TaskRetries } from '../../job/index.ts';
import type { InputFeedback, Operator, OperatorCommand, Watermark } from '../../operator/index.ts';
import type { TaskLag } from '../../wire/index.ts';
import type { Inbox } from '../channels/inbox.ts';
import type { SlotChange } from '../channels/output-slots.ts';
import { windowScale } from '../channels/window-scale.ts';
import { countsFrom, noCounts, type TaskCounts } from '../counts.ts';
import { StageNotes } from '../delivered/stage-notes.ts';
import type { TaskSink } from '../delivery/external-sink.ts';
import { openTaskSink } from '../delivery/removed-sink.ts';
import { openInputLog, operatorRecovery, processesOf } from '../state/operator-recovery.ts';
import { Standby } from '../state/standby.ts';
import type { StateMoves } from '../state/state-moves.ts';
import { Backpressure } from './backpressure.ts';
import { BatchWork } from './batch-work.ts';
import { CatchUp } from './catch-up.ts';
import { commitFinalOutput, isMovableScript } from './final-output.ts';
import type { HotKey } from './hot-keys.ts';
import { InputGathering } from './input-gathering.ts';
import { LateOperator } from './late-operator.ts';
import { doingOf, type Live } from './live-stage.ts';
import type { OutputSample } from './output-samples.ts';
import { Pipeline } from './pipeline.ts';
import { needsMarkers, QueryMarkers } from './query-markers.ts';
import type { QueryMeter } from './query-meter.ts';
import { StageLag } from './stage-lag.ts';
import { StageMeter } from './stage-meter.ts';
import { makeStageOperator } from './stage-operator.ts';
import { StagePause } from './stage-pause.ts';
import type { Task, TaskContext, TaskState } from './task-context.ts';
import { openInputs } from './task-inputs.ts';
import { TaskLife } from './task-life.ts';
import { openOutputs, type TaskOutputs } from './task-outputs.ts';
import { feedsLetters, openRetries, RetryFeed, retriedIds } from './task-retry.ts';

export class StageTask implements Task {
  readonly #context: TaskContext;
  readonly #life: TaskLife<Live>;
  /** The attempt's counts when it failed, which the leader uses to decide about the job. */
  #countsAtFailure: TaskCounts | null = null;
  readonly #pause = new StagePause();
  /** `end` has been called on the ports. */
  #endsGiven = false;
  /** The newest slot table of its own stage. */
  #share: SlotChange | null = null;
  #moves: StateMoves | null = null;
  /** By stage, the newest slot table of those that consume its outputs. */
  readonly #announced = new Map<number, SlotChange>();
  readonly #backpressure: Backpressure;
  readonly #meter: StageMeter;
  #retries: TaskRetries | null = null;
  /** The producers from which the operator wants nothing for now. */
  #pausedProducers: readonly number[] = [];
  #external: TaskSink | null = null;
  /** Null without a query or a history. */
  #markers: QueryMarkers | null = null;
  readonly #catchUp: CatchUp;
  readonly #gathering: InputGathering | null;
  /** Null until the outputs are open, and if the job follows no source. */
  #lag: StageLag | null = null;
  /** Null unless a source tracks its delivered position. */
  #notes: StageNotes | null = null;
  #standby: Standby | null = null;
  readonly queries: QueryMeter;
  operator = '';
  isMovable = false;
  /** The newest watermark that the operator has reported in this attempt. */
  watermark: Watermark | null = null;

  constructor(context: TaskContext) {
    this.#context = context;
    this.#backpressure = new Backpressure(context, this.#announced);
    this.#meter = new StageMeter(context);
    this.queries = this.#meter.queries;
    this.#life = new TaskLife(context);
    this.#catchUp = new CatchUp(context);
    this.#gathering = InputGathering.of(context, () => this.#resume());
    this.#life.own(() => this.#gathering?.close());
  }

  get state(): TaskState {
    return this.#life.state;
  }

  get fault(): Fault | null {
    return this.#life.fault;
  }

  get counts(): TaskCounts {
    const { phase, live } = this.#life;
    if (phase.kind === 'finished') return phase.counts;
    if (live === null) return this.#countsAtFailure ?? countsFrom(noCounts);
    const isEnding = phase.kind === 'ending';
    return this.#meter.counts(live, { external: this.#external, share: this.#share, isEnding });
  }

  get lag(): TaskLag | null {
    return this.#life.live && (this.#lag?.current ?? null);
  }

  /** The inbox, once channels may open (T2); null before and after. */
  get inbox(): Inbox | null {
    return this.#life.live?.inbox ?? null;
  }

  /** Every producer's end is durable; a producer that reconnects is refused as `finished`. */
  get inputsFinished(): boolean {
    const { phase, live } = this.#life;
    if (live === null) return phase.kind === 'finished';
    // The producer would then send the records of this task's former keys to their new tasks.
    if (this.#external?.mayBeOvertaken) return false;
    return live.inbox.finished && live.slots.isOver;
  }

  pids(): readonly number[] {
    return this.#life.live?.operator?.pids() ?? [];
  }

  hotKeys(): readonly HotKey[] {
    return this.#meter.hotKeys.top();
  }

  samples(): readonly OutputSample[] {
    return this.#meter.samples.request();
  }

  prepare(): Promise<void> {
    const standby = new Standby(this.#context, (error) => this.#fail(error));
    this.#standby = standby;
    this.#life.own(() => standby.close());
    return standby.prepared;
  }

  async start(): Promise<void> {
    try {
      this.#life.enter({ kind: 'recovering' });
      const { plan, attempt, services } = this.#context;
      // Resolving may fetch and probe the operator, so it runs while the log is being opened.
      const command = services.resolveOperator(plan, attempt.stage);
      command.catch(() => {}); // reported where it is awaited
      this.#retries = await openRetries(this.#context);
      const outputs = await this.#openOutputs();
      await this.#external?.ready?.();
      if (this.#life.over) return;
      outputs.redeliver();
      const live = outputs.recovered.isOver
        ? this.#withoutOperator(outputs)
        : await this.#startOperator(outputs, await command);
      await outputs.ready();
      if (this.#life.over) return;
      this.#life.enter({ kind: 'running', live });
      // A restored query may owe results, which its first marker shows (T9).
      if (this.#markers === null) this.#notes?.committed([], [], true);
      this.#resume();
      await this.#retryDeadLetters(live);
    } catch (error) {
      this.#fail(error);
    }
  }

  pause(): void {
    this.#pause.begin(this.#context.services.clock, this.#life, () => this.#resume());
    this.#resume();
  }

  drain(): void {
    this.#resume();
  }

  hold(isHeld: boolean): void {
    this.#life.hold(this.#context.services.clock, isHeld, () => this.#resume());
  }

  repartition(change: SlotChange): void {
    this.#announced.set(change.stage, change);
    this.#resume();
  }

  /** A new slot table assigns the keys of this task's stage. */
  share(change: SlotChange): void {
    this.#share = change;
    this.#moves?.announce(change);
    if (change.table.includes(this.#context.attempt.index)) this.#wake();
  }

  /** Starts a lazy operator, now that the task has keys. */
  #wake(): void {
    const operator = this.#life.live?.operator;
    if (operator instanceof LateOperator) operator.wake().catch((error) => this.#fail(error));
  }

  stop(): Promise<void> {
    return this.#life.stop();
  }

  #fail(error: unknown): void {
    this.#countsAtFailure ??= this.counts;
    this.#life.fail(error);
  }

  /** Feeds the retried dead letters into the inbox. */
  async #retryDeadLetters({ inbox }: Live): Promise<void> {
    if (this.#retries === null || !feedsLetters(this.#context, this.#retries)) return;
    const feed = new RetryFeed(this.#context, this.#retries, inbox);
    this.#life.own(() => feed.close());
    await feed.run();
  }

  async #openOutputs(): Promise<TaskOutputs> {
    const events = {
      progressed: () => this.#resume(),
      broken: (error: unknown) => this.#fail(error),
    };
    const outputs = await openOutputs(this.#context, events, this.#retries);
    this.#life.own(() => outputs.close());
    this.#backpressure.opened(outputs);
    this.#external = await openTaskSink(this.#context, events);
    this.#life.own(() => this.#external?.close());
    this.#lag = StageLag.of(this.#context, outputs.ports, this.#external);
    this.#notes = StageNotes.of(
      this.#context,
      { ...outputs.recovered, ports: outputs.ports },
      events,
    );
    this.#life.own(() => this.#notes?.close());
    this.#moves = outputs.moves;
    if (this.#share !== null) this.#moves?.announce(this.#share);
    return outputs;
  }

  /** An earlier attempt consumed all input; only outputs remain to be delivered. */
  #withoutOperator(outputs: TaskOutputs): Live {
    return { ...this.#openInputs(outputs), outputs, operator: null, pipeline: null };
  }

  async #startOperator(outputs: TaskOutputs, command: OperatorCommand): Promise<Live> {
    const { plan, attempt, services } = this.#context;
    this.operator = command.argv.join(' ');
    // The operator's recovery refers to these two, which can be created only after it has started.
    let inbox: Inbox | null = null;
    let pipeline: Pipeline | null = null;
    const { moves, recovered } = outputs;
    this.isMovable = isMovableScript(command, recovered);
    const inputLog = await openInputLog(this.#context, outputs, command);
    const hasSteps = stageSpecOf(plan, attempt.stage).part !== undefined;
    const memory = operatorRecovery(this.#context, {
      outputs,
      inputLog,
      form: () => operator.form,
      committed: async () => pipeline?.whenGivenIsDurable(),
      committedSeq: () => inbox?.committedSeq(0) ?? recovered.committedSeqs[0],
      retriedIds: () => retriedIds(this.#context, this.#retries),
      broken: (error) => this.#fail(error),
    });
    const isFresh = recovered.isFresh && moves?.hasTaken !== true;
    if (isFresh) await this.#standby?.close(); // the task may need no process yet
    const loaded = isFresh ? null : await this.#standby?.takeOver(memory);
    const operator: Operator =
      loaded ?? (await makeStageOperator(this.#context, { command, isFresh, memory }));
    this.#life.own(() => operator.kill());
    if (operator !== loaded) await operator.start();
    moves?.use(operator);
    if (needsMarkers(plan, attempt.stage))
      this.#markers = new QueryMarkers(operator, recovered.isFresh && !plan.spec.savepoint);
    const { inbox: opened, slots } = this.#openInputs(outputs);
    inbox = opened;
    const snapshotIfDue = () =>
      outputs.states?.progressed({ operator, between: (change) => pipeline?.between(change) });
    pipeline = new Pipeline({
      work: new BatchWork(this.#context, outputs, operator.form),
      operator,
      processes: processesOf(plan, attempt.stage),
      windowScale: windowScale(plan, attempt.stage),
      clock: services.clock,
      strategy: outputs.strategy,
      inputLog,
      ...(hasSteps && { sampleRound: () => this.#meter.samples.round }),
      answered: (feedback) => {
        if (feedback !== undefined) this.#applyFeedback(feedback, opened);
        this.#lag?.answered(feedback?.unflushed === true);
        if (this.#markers) this.#markers.hasParts = feedback?.postponed === true;
        this.#resume();
      },
      committed: (inputs, staged, hasEmitted) => {
        opened.committed(inputs);
        this.#notes?.committed(inputs, staged, hasEmitted);
        this.#lag?.committed();
        this.#external?.committed();
        this.#backpressure.committed(outputs);
        const { shape } = outputs;
        const form = shape.kind === 'lines' ? shape.log : shape.kind;
        this.#context.diagnostics.emitted(staged, form);
        if (!hasSteps) this.#meter.samples.addOutputs(staged, form);
        snapshotIfDue();
        failpoint('task.acked-not-sent');
        this.#resume();
      },
      broken: (error) => this.#fail(error),
    });
    const wasUpdated = plan.spec.code !== undefined;
    if (wasUpdated) snapshotIfDue();
    return { inbox: opened, outputs, operator, pipeline, slots };
  }

  #applyFeedback(feedback: InputFeedback, inbox: Inbox): void {
    this.#meter.hear(feedback);
    this.#pausedProducers = feedback.paused;
    this.watermark = feedback.watermark ?? this.watermark;
    inbox.hint(feedback);
  }

  #openInputs(outputs: TaskOutputs): Pick<Live, 'inbox' | 'slots'> {
    return openInputs(this.#context, outputs, {
      retries: this.#retries,
      announced: this.#announced,
      own: (release) => this.#life.own(release),
      progressed: () => this.#resume(),
      broken: (error) => this.#fail(error),
    });
  }

  /** The one place that decides what happens next; called after every event. */
  #resume(): void {
    const { phase } = this.#life;
    if (phase.kind !== 'running' && phase.kind !== 'ending') return;
    const { live } = phase;
    const { inbox, outputs, pipeline, slots } = live;
    const isRunning = phase.kind === 'running';
    outputs.strategy.progressed();
    this.#backpressure.progressed();
    slots.progressed(inbox, this.#mayMoveState(live), this.#external);
    if (isRunning && pipeline !== null) slots.takeNewest(pipeline);
    // While keys move or the job is held, all input must flow, whatever the operator prefers.
    inbox.pause(slots.isTurning || this.#life.isHeld ? [] : this.#pausedProducers);
    this.#external?.hold?.(this.#life.isHeld);

    const { allowsInput } = this.#pause;
    if (allowsInput) {
      if (isRunning) this.#sendMarker(live);
      this.#feedPipeline(live);
      if (isRunning && this.#closesEarly(live)) this.#sendClosingMarker(live);
    }
    this.#meter.time.enter(doingOf(live, () => this.#isBackpressured(outputs)));

    const isIdle = (inbox.empty || !allowsInput) && (pipeline?.idle ?? true);
    const hasInputEnded = inbox.finished && slots.isOver;
    if (!isRunning) {
      this.#finishIfDelivered(live);
    } else if (allowsInput && isIdle && hasInputEnded) {
      if (this.#markers?.hasParts) return; // the end waits for the rest of a large flush (T10)
      const sentMarker = this.#sendClosingMarker(live);
      if (!sentMarker) this.#end(live);
    } else if (this.#pause.hasBegun && isIdle && outputs.isFlushed) {
      const isDelivering = this.#external?.pause() === false;
      if (!isDelivering && this.#notes?.flush() !== false) this.#life.drained();
    }
  }

  /** Moves batches from the inbox to the operator while there is room for them. */
  #feedPipeline({ inbox, outputs, pipeline, slots }: Live): void {
    if (pipeline === null) return;
    while (!pipeline.full && !this.#isBackpressured(outputs)) {
      if (this.#markers?.hasParts || this.#catchUp.holdsInput) break;
      // While the operator has enough to do, small inputs collect into a larger batch.
      const isGathering =
        !this.#pause.hasBegun && this.#gathering?.holds(inbox, pipeline.tuplesMax);
      if ((pipeline.isSupplied || isGathering) && !inbox.hasLargeBatch) break;
      const batch = inbox.take(pipeline.tuplesMax);
      if (batch === null) break;
      failpoint('task.first-block');
      this.#meter.look(batch, this.#life.live?.operator);
      slots.takeMarked(batch, pipeline);
      this.#gathering?.taken(batch, pipeline.gatherMs);
      pipeline.run(batch, slots.arrival(batch));
    }
  }

  /** Finishes once the consumers, and any external sink, have all of the output (T4). */
  #finishIfDelivered({ outputs }: Live): void {
    if (!this.#endsGiven || !outputs.isFlushed) return;
    const isDelivering = this.#external?.end(this.counts) === false;
    if (isDelivering || this.#notes?.flush() === false) return;
    this.#life.enter({ kind: 'finished', counts: this.counts });
  }

  /** State may move to another task only when the query, if any, has nothing postponed (T10). */
  #mayMoveState({ pipeline }: Live): boolean {
    if (this.#markers === null || this.#moves === null || pipeline === null) return true;
    return pipeline.idle && this.#markers.isSettled;
  }

  /** Lets a query emit what it has postponed (T9, T10), or has held until now. */
  #sendMarker({ inbox, pipeline, outputs }: Live): void {
    if (pipeline === null) return;
    const markers = this.#markers;
    const paused = this.#pausedProducers;
    const isIdle = pipeline.idle;
    this.#catchUp.progressed({ inbox, paused, ports: outputs.ports, markers, isIdle });
    const marker = markers?.next(pipeline.isAnswered && !this.#isBackpressured(outputs));
    if (marker) pipeline.run(marker);
  }

  /**
   * Whether a query should learn of the end together with its last input, which it then need not
   * log as state.
   */
  #closesEarly({ inbox, pipeline }: Live): boolean {
    const { exactlyOnce } = this.#context.plan.spec; // otherwise a producer may start again
    const isWaiting = this.#markers?.hasParts || this.#catchUp.holdsInput;
    return exactlyOnce && !isWaiting && inbox.isExhausted && pipeline?.hasBacklog === true;
  }

  /**
   * Notifies a query that no input follows, and returns whether a marker was sent. A task whose
   * state can move needs none, because it learns of the end from its last round.
   */
  #sendClosingMarker({ pipeline }: Live): boolean {
    const marker = this.#moves === null && this.#markers?.closing();
    if (marker) pipeline?.run(marker);
    return Boolean(marker);
  }

  #isBackpressured(outputs: TaskOutputs): boolean {
    return this.#backpressure.holds(outputs, this.#external);
  }

  /** All input is durable: commits the operator's final output, then sends the ends. */
  #end(live: Live): void {
    this.#life.enter({ kind: 'ending', live });
    failpoint('task.end-recorded');
    commitFinalOutput(this.#context, live)
      .then(() => {
        for (const port of live.outputs.ports) port.end();
        this.#endsGiven = true;
        this.#resume();
      })
      .catch((error: unknown) => this.#fail(error));
  }
}
