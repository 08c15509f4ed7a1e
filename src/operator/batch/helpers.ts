/**
 * Further processes of a stream whose aggregate has one process: for some batches they do the steps in front of it.
 *
 *   W1  The process that has the states is given each batch in its turn, as records, or as what a helper has made of them.
 *       What it does with either is the same, and so are its answers.
 *   W2  No record is worked on twice as long as no process dies: steps may do more than to return something. So in the turn
 *       of a batch that a helper still has, the process waits. When that takes as long as half of the stage's deadline,
 *       or a helper dies, all are given up, and the process gets the records. So whatever a record does
 *       to a process happens to the one that the supervisor watches.
 *   W3  Helpers take the batch whose turn is the farthest, and leave one for the process.
 *   W4  Helpers exist only when the job asks for several processes. If a helper turns out to keep state of its own, its
 *       work is discarded: the main process then finds that state too, and fails the job.
 */
import { reasonOf, type Timer } from '../../core/index.ts';
import type { StageTimes } from '../../job/index.ts';
import { OperatorProcess, type ProcessOptions } from '../operator-process.ts';
import type { DeadInput, InputBatch, OperatorCommand } from '../types.ts';
import { FrameReader, frameHead } from './frames.ts';
import {
  deadInputs,
  type ProcessMessage,
  type ReportedCounts,
  readMessage,
  type StreamDescription,
} from './messages.ts';
import type { RecordsFormat } from './records.ts';

/** Batches that the process has ahead while there are helpers. */
const AHEAD = 2;

/** How many steps helpers do: those before the first aggregate. Null if a batch step is among them, which hides the origins of its results. */
export function sharedSteps({ steps }: Pick<StreamDescription, 'steps'>): number | null {
  const first = steps.findIndex(({ kind }) => kind === 'aggregate' || kind === 'batch');
  return steps[first]?.kind === 'aggregate' ? first : null;
}

export interface HelperOptions {
  readonly command: OperatorCommand;
  readonly records: RecordsFormat;
  /** What the process does that they help; undefined: everything. */
  readonly times: StageTimes | undefined;
  readonly anyOrder: boolean | undefined;
  readonly process: Omit<ProcessOptions, 'command' | 'owner'>;
  /** How long a batch may take whose turn has come (W2). */
  readonly patienceMs: number;
  /** How many processes the job asks for, including the main one. */
  readonly processes: number;
}

/** What the process with the states is given. */
export interface BatchWriter {
  write(kind: 'batch' | 'dealt', records: number, data: Buffer, marks: InputBatch['marks']): void;
}

interface Turn {
  readonly text: Buffer;
  readonly records: number;
  readonly marks: InputBatch['marks'];
  helper: Helper | null;
  parcel: Parcel | null;
}

/** What a helper has told of a batch besides its records: which failed, and how many went into its steps and came out. */
interface HelperReport {
  readonly dead: readonly DeadInput[];
  readonly reported: ReportedCounts | null;
}

interface Parcel extends HelperReport {
  readonly data: Buffer;
}

/** A batch that the process works on. */
interface Given extends HelperReport {
  readonly records: number;
  done: number;
}

const NOTHING: HelperReport = { dead: [], reported: null };

export class Helpers {
  readonly #options: HelperOptions;
  readonly #writer: BatchWriter;
  readonly #given: Given[] = [];
  #waiting: Turn[] = [];
  #helpers: Helper[] = [];
  /** How many steps helpers do; null while there are no helpers. */
  #steps: number | null = null;
  /** Runs while the process waits for a helper. */
  #patience: Timer | null = null;

  constructor(options: HelperOptions, writer: BatchWriter) {
    this.#options = options;
    this.#writer = writer;
  }

  /** Takes a batch in; its text does not change before it is answered. */
  send(text: Buffer, records: number, marks?: InputBatch['marks']): void {
    this.#waiting.push({ text, records, marks, helper: null, parcel: null });
    this.#resume();
  }

  /** Lets helpers do the first `steps` steps of later batches; see `sharedSteps`. */
  share(steps: number | null): void {
    this.#steps = steps;
  }

  /** The process has answered the next `records`; gives what a helper has told of them, the counts with the last. */
  answered(records: number): HelperReport {
    const [batch] = this.#given;
    if (batch === undefined) return NOTHING;
    const from = batch.done;
    batch.done += records;
    const dead = batch.dead.filter(({ index }) => index >= from && index < batch.done);
    const isWhole = batch.done >= batch.records;
    if (isWhole) {
      this.#given.shift();
      this.#resume();
    }
    return {
      dead: dead.map((each) => ({ ...each, index: each.index - from })),
      reported: isWhole ? batch.reported : null,
    };
  }

  /** Ends the helpers; the process does what is left. */
  close(): void {
    this.#steps = null;
    this.#patience?.cancel();
    for (const helper of this.#helpers.splice(0)) helper.kill();
    for (const turn of this.#waiting) if (turn.parcel === null) turn.helper = null;
  }

  /** The one place that gives batches to the process or to a helper. */
  #resume(): void {
    if (this.#steps !== null) this.#share(this.#steps);
    const ahead = this.#helpers.length > 0 ? AHEAD : Number.POSITIVE_INFINITY;
    while (this.#waiting.length > 0 && this.#given.length < ahead) {
      const [{ text, records, marks, helper, parcel }] = this.#waiting;
      if (helper !== null && parcel === null) return this.#wait(helper);
      this.#waiting.shift();
      const { dead, reported } = parcel ?? NOTHING;
      this.#given.push({ records, dead, reported, done: 0 });
      if (parcel === null) this.#writer.write('batch', records, text, marks);
      else this.#writer.write('dealt', records, parcel.data, marks);
    }
  }

  /** W2. */
  #wait(helper: Helper): void {
    if (this.#patience !== null || this.#given.length > 0) return;
    const { patienceMs, process } = this.#options;
    this.#patience = process.clock.timer(patienceMs, () => {
      this.#patience = null;
      if (helper.isBusy) this.#lose(`did not respond for ${patienceMs / 1000} s`);
    });
  }

  /** Starts the helpers, and gives each idle one the batch whose turn is farthest (W3). */
  #share(steps: number): void {
    while (this.#helpers.length < this.#options.processes - 1)
      this.#helpers.push(this.#start(steps));
    for (const helper of this.#helpers) {
      if (helper.isBusy) continue;
      const left = this.#waiting.filter((turn) => turn.helper === null);
      const turn = left.at(-1);
      if (left.length < 2 || turn === undefined) return;
      turn.helper = helper;
      helper.delegate(turn.text, turn.records, (parcel) => {
        turn.parcel = parcel;
        this.#patience?.cancel();
        this.#patience = null;
        this.#resume();
      });
    }
  }

  #start(steps: number): Helper {
    const { command, records, process, times, anyOrder } = this.#options;
    return new Helper({
      process: { ...process, command },
      opening: { records, times, anyOrder, steps: [0, steps], ordered: true },
      lost: (helper, how) => {
        if (this.#helpers.includes(helper)) this.#lose(how);
      },
    });
  }

  /** W2. */
  #lose(how: string): void {
    const said = `a helper process ${how}; the main process now runs all steps\n`;
    this.#options.process.log?.write(Buffer.from(said));
    this.close();
    this.#resume();
  }
}

interface HelperProcess {
  readonly process: Omit<ProcessOptions, 'owner'>;
  /** What it is told before its first batch. */
  readonly opening: object;
  readonly lost: (helper: Helper, how: string) => void;
}

/** One process, which has a batch at a time. */
class Helper {
  readonly #options: HelperProcess;
  readonly #process: OperatorProcess;
  readonly #frames = new FrameReader();
  #isOpen = false;
  #onDone: ((parcel: Parcel) => void) | null = null;

  constructor(options: HelperProcess) {
    this.#options = options;
    this.#process = new OperatorProcess({
      ...options.process,
      owner: {
        output: (chunk) => this.#push(chunk),
        began: () => undefined,
        drained: () => undefined,
        closedStdout: () => undefined,
        exited: ({ how }) => options.lost(this, how),
      },
    });
  }

  /** It has a batch, or is still starting. */
  get isBusy(): boolean {
    return !this.#isOpen || this.#onDone !== null;
  }

  delegate(text: Buffer, records: number, delegated: (parcel: Parcel) => void): void {
    this.#onDone = delegated;
    // a copy: when the helper is given up, the process may answer the batch before all of it was written
    const data = Buffer.from(text);
    this.#process.write(frameHead({ kind: 'batch', records }, data.length), data);
  }

  kill(): void {
    this.#process.kill();
  }

  #push(chunk: Buffer): void {
    try {
      for (const { head, data } of this.#frames.push(chunk)) this.#take(readMessage(head), data);
    } catch (error) {
      this.#options.lost(this, `wrote an invalid frame (${reasonOf(error)})`);
    }
  }

  #take(message: ProcessMessage, data: Buffer): void {
    if (message.kind === 'stream') {
      this.#process.write(frameHead({ kind: 'open', ...this.#options.opening }));
      this.#isOpen = true;
    } else if (message.kind === 'results' && message.ownState !== undefined) {
      this.#options.lost(this, `changed ${message.ownState}`);
    } else if (message.kind === 'results') {
      const delegated = this.#onDone;
      this.#onDone = null;
      delegated?.({ data, dead: deadInputs(message), reported: message });
    }
  }
}
