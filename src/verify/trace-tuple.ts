/**
 * `rainstorm trace`: follows one source record through the logs of a job, and says what each task did with it.
 *
 *   in.csv     record 5 went to clean[1]
 *   clean[1]   forwarded to average[0]
 *
 * 1. A task logs the ids of its outputs, which name their source record. It logs its inputs only as sequence numbers. So
 *    the producer's log gives the record's consumer and number (an `Arrival`), and the consumer's log gives its batch.
 * 2. If the batch has been trimmed from a log, the trace says so and does not guess.
 * 3. The lines of an output log have no ids, so the trace gives the position of the whole batch.
 * 4. A Python stream does not link its results to its inputs, so the trace ends there.
 */
import { destinationFileName } from '../connectors/index.ts';
import { isLive, type JobRecord } from '../control/index.ts';
import { fault, humanCount, isFault } from '../core/index.ts';
import type { FileEntry, FileSystem } from '../hydfs/index.ts';
import {
  consumerTasks,
  decodeJobSpec,
  hasLines,
  headlineOf,
  isLastStage,
  isPipe,
  isStateful,
  type JobPlan,
  type LogFormat,
  logFormat,
  planJob,
  producersOf,
  sinkAt,
  sourceReaders,
  stageOf,
  stageSpecOf,
  type TaskRef,
  tasksOf,
  taskWriterName,
  walFileName,
  writtenBy,
} from '../job/index.ts';
import { countResults, type DeadLetter, decodeRecord, type WalRecord } from '../kernels/index.ts';
import { decodeSinkMeta, recordState } from '../worker/index.ts';
import {
  type Arrival,
  arrivalsIn,
  sourceArrivals,
  type WantedTuple,
  wantedTuple,
} from './tuple-arrivals.ts';

export interface TraceStep {
  /** A source, a task as `clean[1]`, or the destination. */
  readonly where: string;
  /** What became of the tuple there: `forwarded to average[0]` */
  readonly says: string;
}

/** @throws TUPLE_UNKNOWN, JOB_SPEC_INVALID */
export async function traceTuple(
  { record, fs }: { readonly record: JobRecord; readonly fs: FileSystem },
  tuple: string,
): Promise<readonly TraceStep[]> {
  const plan = planJob(record.job, decodeJobSpec(record.spec));
  const wanted = await wantedTuple(plan, fs, tuple);
  if (wanted === null) throw fault('TUPLE_UNKNOWN', { tuple, name: record.name });
  return new Trace(plan, fs, wanted, isLive(record.state)).run();
}

class Trace {
  readonly #plan: JobPlan;
  readonly #fs: FileSystem;
  readonly #wanted: WantedTuple;
  readonly #isLive: boolean;
  readonly #steps: TraceStep[] = [];

  constructor(plan: JobPlan, fs: FileSystem, wanted: WantedTuple, isLive: boolean) {
    this.#isLive = isLive;
    this.#plan = plan;
    this.#fs = fs;
    this.#wanted = wanted;
  }

  async run(): Promise<readonly TraceStep[]> {
    const { spec, stages } = this.#plan;
    const { id, line, source } = this.#wanted;
    const file = id.slice(0, id.lastIndexOf(':'));
    if (!spec.exactlyOnce) {
      this.#say(file, 'the job is at-least-once, so its stages do not log records');
      return this.#steps;
    }
    const arrivals = await sourceArrivals(this.#plan, this.#fs, this.#wanted);
    const origin = spec.sources[source];
    const unit = origin.format === 'lines' && hasLines(origin) ? 'line' : 'record';
    const what = `${unit} ${humanCount(line + 1)}`;
    if (arrivals?.length !== 0) this.#say(file, `${what} went to ${this.#namesOf(arrivals)}`);
    else {
      const mayCome = this.#isLive && (origin.follow || isPipe(origin.file));
      this.#say(file, mayCome ? `no such record: ${what} has not arrived yet` : `has no ${what}`);
    }
    // By stage, where its outputs went; null: that is not known.
    const sent = [arrivals];
    for (const { index: stage } of stages.slice(1)) {
      const isReader = sourceReaders(spec.stages, source).includes(stage);
      const inputs = producersOf(this.#plan, stage).map((from) =>
        from > 0 || isReader ? sent[from] : [],
      );
      const known = inputs.flatMap((each) => each ?? []).filter(({ to }) => to.stage === stage);
      const own = known.length === 0 && inputs.includes(null) ? null : known;
      const went = await this.#traceStage(stage, own);
      // A Python stream does not link its results to its inputs, so the trace ends there (4).
      sent.push(this.#isStream(stage) ? [] : went);
    }
    return this.#steps;
  }

  #say(where: string, says: string): void {
    this.#steps.push({ where, says });
  }

  #isStream(stage: number): boolean {
    return stageSpecOf(this.#plan, stage).protocol === 'batch';
  }

  #namesOf(arrivals: readonly Arrival[] | null): string {
    if (arrivals === null) return 'a task that is no longer known';
    return [...new Set(arrivals.map(({ to }) => this.#nameOf(to)))].join(', ');
  }

  #nameOf({ stage, index }: TaskRef): string {
    return `${stageOf(this.#plan, stage).name}[${index}]`;
  }

  /** Traces the record through a stage, and returns where its outputs went. Null stands for unknown arrivals. */
  async #traceStage(
    stage: number,
    arrivals: readonly Arrival[] | null,
  ): Promise<readonly Arrival[] | null> {
    const isLast = isLastStage(this.#plan, stage);
    const went: Arrival[] = [];
    let isKnown = arrivals !== null;
    for (const task of tasksOf(this.#plan, stage)) {
      const own = arrivals?.filter(({ to }) => to.index === task.index) ?? null;
      if (own?.length === 0) continue;
      if (isLast && !isStateful(this.#plan, stage)) {
        await this.#traceOutputLog(task, own);
        continue;
      }
      const next = await this.#traceTaskLog(task, own);
      if (next === null) isKnown = false;
      else went.push(...next);
    }
    return went.length > 0 || isKnown ? went : null;
  }

  /** Reads the log of a task of which the outputs are logged. */
  async #traceTaskLog(
    task: TaskRef,
    own: readonly Arrival[] | null,
  ): Promise<readonly Arrival[] | null> {
    const consumers = consumerTasks(this.#plan, task.stage);
    const dead: DeadLetter[] = [];
    const went: Arrival[] = [];
    const isLast = isLastStage(this.#plan, task.stage);
    let batch: WalRecord | null = null; // the one that consumed the record
    let isTrimmed = false;
    let linesSince = 0;
    for await (const entry of this.#entries(walFileName(task))) {
      const record = decodeRecord(entry.data);
      dead.push(...this.#deathsIn(record.dead));
      if (!isLast && !this.#isStream(task.stage)) {
        went.push(...arrivalsIn(record.outputs, consumers, { wanted: this.#wanted, from: task }));
      }
      const { full } = recordState(record);
      const precedesCheckpoint =
        batch === null && full !== null && this.#hasTaken(full.committedSeqs, own);
      if (precedesCheckpoint && record.inputs.length === 0) isTrimmed = true;
      if (batch !== null && isLast)
        linesSince += linesOf(record, logFormat(sinkAt(this.#plan, task.stage)));
      if (batch === null && this.#hasTaken(committedSeqsOf(record), own)) batch = record;
    }
    const name = this.#nameOf(task);
    for (const { reason } of dead) this.#say(name, `dead letter: its operator ${reason}`);
    if (went.length > 0) {
      const { length } = went.filter(({ to }) => to.stage === went[0].to.stage); // each stage gets all
      const count = length === 1 ? 'forwarded' : `emitted ${length} records`;
      this.#say(name, `${count} to ${this.#namesOf(went)}`);
      return went;
    }
    if (dead.length > 0) return [];
    if (own === null) return null;
    if (isTrimmed) {
      this.#say(name, 'processed it; its outputs have been trimmed from the log');
      return null;
    }
    if (batch === null) this.#say(name, 'has not processed it yet');
    else if (isLast) {
      this.#sayAggregated(
        task,
        linesOf(batch, logFormat(sinkAt(this.#plan, task.stage))),
        linesSince,
      );
    } else if (this.#isStream(task.stage)) {
      this.#say(name, 'processed it; a Python stream does not link results to input records');
    } else if (isStateful(this.#plan, task.stage)) {
      this.#say(name, 'aggregated it without emitting a result for it');
    } else this.#say(name, 'processed it and emitted nothing');
    return went;
  }

  /** An aggregate at the end gives the results of an input with its batch, or later. */
  #sayAggregated(task: TaskRef, lines: number, since: number): void {
    const name = this.#nameOf(task);
    if (lines + since === 0) {
      return this.#say(name, 'aggregated it and has not emitted a result yet');
    }
    this.#say(name, 'processed it');
    const got =
      lines > 0
        ? `${linesText(lines)} for its batch`
        : `${linesText(since)} since then, because an aggregate emits its results later`;
    this.#say(sinkAt(this.#plan, task.stage).sink.file, `got ${got}`);
  }

  /** A stateless last stage has no log of its own: its appends to the output log say what it consumed. */
  async #traceOutputLog(task: TaskRef, own: readonly Arrival[] | null): Promise<void> {
    const writer = taskWriterName(task);
    const name = this.#nameOf(task);
    const log = destinationFileName(writtenBy(sinkAt(this.#plan, task.stage), task.index));
    // Until an entry shows that the task had not taken it yet, it may belong to a trimmed one (2).
    let mayBeOlder = (await this.#trimmedTo(log)) > 0;
    for await (const entry of this.#entries(log)) {
      if (entry.writer !== writer) continue;
      const { committedSeqs, deaths } = decodeSinkMeta(entry.meta);
      const [death] = this.#deathsIn(deaths);
      if (death !== undefined)
        return this.#say(name, `dead letter: its operator ${headlineOf(death.reason)}`);
      if (!this.#hasTaken(committedSeqs, own)) {
        mayBeOlder = false;
        continue;
      }
      if (mayBeOlder)
        return this.#say(name, 'processed it; the log has been trimmed, so its batch is not known');
      this.#say(name, 'processed it');
      const lines = countResults(entry.data, logFormat(sinkAt(this.#plan, task.stage)));
      const place = `${linesText(lines)} for its batch, starting at byte ${humanCount(entry.offset)}`;
      return this.#say(
        sinkAt(this.#plan, task.stage).sink.file,
        lines === 0 ? 'got nothing for its batch' : `got ${place}`,
      );
    }
    if (own === null) return;
    this.#say(
      name,
      mayBeOlder ? 'may have processed it; the log has been trimmed' : 'has not processed it yet',
    );
  }

  #deathsIn<T extends { readonly id: string }>(dead: readonly T[]): T[] {
    const { id } = this.#wanted;
    return dead.filter((letter) => letter.id === id || letter.id.startsWith(`${id}-`));
  }

  /** @param committedSeqs by producer, counted over all stages that feed the task */
  #hasTaken(committedSeqs: readonly number[], own: readonly Arrival[] | null): boolean {
    return (own ?? []).some(({ from, to, seq }) => {
      const producer = producersOf(this.#plan, to.stage)
        .flatMap((stage) => tasksOf(this.#plan, stage))
        .findIndex(({ stage, index }) => stage === from.stage && index === from.index);
      return (committedSeqs[producer] ?? 0) >= seq;
    });
  }

  async #trimmedTo(name: string): Promise<number> {
    try {
      return (await this.#fs.stat(name)).trimmedTo;
    } catch (error) {
      if (isFault(error, 'FILE_MISSING')) return 0;
      throw error;
    }
  }

  async *#entries(name: string): AsyncGenerator<FileEntry> {
    try {
      const { trimmedTo } = await this.#fs.stat(name);
      for await (const entry of this.#fs.entries(name, { fromOffset: trimmedTo })) {
        if (entry.kind === 'append') yield entry;
      }
    } catch (error) {
      if (!isFault(error, 'FILE_MISSING')) throw error; // it has not begun
    }
  }
}

/** Per producer the last number that a record has taken. */
function committedSeqsOf({ inputs }: WalRecord): readonly number[] {
  const committedSeqs: number[] = [];
  for (const { producer, seq } of inputs) committedSeqs[Number(producer)] = seq;
  return committedSeqs;
}

/** Lines that a task of the last stage gave in one commit. */
function linesOf({ outputs }: WalRecord, format: LogFormat): number {
  return outputs.reduce((sum, { block }) => sum + countResults(block, format), 0);
}

function linesText(count: number): string {
  return count === 1 ? 'one line' : `${humanCount(count)} lines`;
}
