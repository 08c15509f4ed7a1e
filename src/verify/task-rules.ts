/**
 * Checks the commits (*batches*) of one task against each other: their inputs, outputs and counters.
 *
 * Records on a channel have consecutive sequence numbers. A batch stores the last number that it consumed from each
 * producer, and the numbers that it gave to (*placed* for) the outputs on each port. A port leads to one consumer.
 *
 *   V1  The numbers of a producer rise, and stop rising once it has ended.
 *   V2  `counts.in` grows by as much as those numbers rose.
 *   V3  The outputs of a port are numbered consecutively, and contain as many records as they declare. `counts.out`
 *       grows by their sum.
 *   V4  Each input that was neither filtered nor a dead letter gave one output, or several with fan-out.
 *   V5  A checkpoint agrees with the batches before it.
 *   V6  What the operator emits after the end of its input is the last batch. It consumes nothing, and follows the end
 *       of every producer. Logs of the first format have no such batch.
 *   V7  Retrying dead letters reopens the inputs. From then on, only the ends that a batch repeats count.
 *
 * If earlier batches are missing, because of trimming or a reported gap, the numbers of the next one are taken on trust.
 */
import type { DeadLetter } from '../kernels/index.ts';
import type { RecordState } from '../worker/index.ts';
import type { Findings } from './findings.ts';

type Counts = RecordState['counts'];

/** Outputs that one batch placed at one port. */
export interface PlacedOutput {
  readonly port: number;
  readonly firstSeq: number;
  /** how many numbers they take */
  readonly numbers: number;
  /** tuples or lines that are really in the bytes */
  readonly tuples: number;
}

/** What a task made durable at once, whether in its log or by an append to the destination. */
export interface Batch {
  /** its place in the log, for messages */
  readonly where: string;
  /** false where something before it is missing */
  readonly continues: boolean;
  readonly inputs: readonly { readonly producer: number; readonly seq: number }[];
  /** `inputs` names every producer, also those of which nothing was consumed */
  readonly absolute: boolean;
  readonly ended: readonly number[];
  readonly outputs: readonly PlacedOutput[];
  /** the outputs went to a sink that another stage has taken over since; `OutputCheck` checks their numbers */
  readonly toFormerSink?: boolean;
  /** tuples or lines of all outputs */
  readonly tuples: number;
  /** true when an input may have given several outputs */
  readonly fanOut: boolean;
  readonly dead: readonly DeadLetter[];
  /** tuples kept to rebuild the operator; null when none are kept */
  readonly kept: number | null;
  readonly counts: Counts;
  readonly acked: readonly number[];
  readonly full: RecordState['full'];
  /** what the operator answered after the end of its input */
  readonly last: boolean;
  /** the task's newest retry of dead letters, and how many producers it had then; null: none */
  readonly retry: { readonly number: number; readonly producers: number } | null;
}

export interface TaskRulesOptions {
  readonly findings: Findings;
  readonly producers: number;
  /** whether the last producer stands for retried dead letters */
  readonly hasLetters: boolean;
  readonly ports: number;
  /** by port, how many stages get each output that goes there; 1 for a sink */
  readonly copies: readonly number[];
  /** a Python stage, whose outputs and dead letters need not belong to the inputs of their batch */
  readonly isStream: boolean;
  /** the last stage: its outputs are appends of lines */
  readonly toFile: boolean;
  readonly fromStart: boolean;
}

export class TaskRules {
  /** Per producer the highest number consumed; null when it is not known. */
  readonly committedSeqs: (number | null)[];
  readonly ended: boolean[];
  /** Per port the last number placed; null when it is not known. */
  readonly placed: (number | null)[];
  /** Per port the highest number that the receiver was said to have. */
  readonly acked: number[];
  counts: Counts | null;
  batches = 0;
  /** Where the last batch was seen (V6). */
  #last: string | null = null;
  /** The newest retry seen (V7). */
  #retry = 0;
  readonly #options: TaskRulesOptions;

  constructor(options: TaskRulesOptions) {
    this.#options = options;
    const start = options.fromStart ? 0 : null;
    this.committedSeqs = new Array<number | null>(options.producers).fill(start);
    this.ended = new Array<boolean>(options.producers).fill(false);
    if (options.hasLetters) this.ended[options.producers - 1] = true;
    this.placed = new Array<number | null>(options.ports).fill(start);
    this.acked = new Array<number>(options.ports).fill(0);
    this.counts = options.fromStart ? { in: 0, out: 0, filtered: 0, dead: 0 } : null;
  }

  /** Takes the next batch of the task. */
  take(batch: Batch): void {
    this.batches += 1;
    if (!batch.continues) this.#forget();
    const isReopened = batch.retry !== null && batch.retry.number > this.#retry;
    if (isReopened) this.#reopen(batch.retry);
    this.#order(batch, isReopened ? batch.ended : []);
    const consumed = this.#inputs(batch);
    if (!batch.toFormerSink) this.#outputs(batch);
    this.#counted(batch, consumed);
    if (batch.full !== null) this.#checkpoint(batch, batch.full);
    this.counts = batch.counts;
  }

  /** A dead-letter retry reopens the inputs that had ended (V7). */
  #reopen({ number, producers }: NonNullable<Batch['retry']>): void {
    this.#retry = number;
    this.#last = null;
    this.ended.fill(false, 0, producers); // letters for the task may come with a later one
  }

  #forget(): void {
    this.committedSeqs.fill(null);
    this.placed.fill(null);
    this.counts = null;
  }

  /**
   * Checks that a task's final batch follows the end of every producer, and that none follows it (V6).
   * @param repeats ends from before that the batch repeats (V7)
   */
  #order(batch: Batch, repeats: readonly number[]): void {
    const { findings } = this.#options;
    findings.expect('outputs', this.#last === null, () => {
      return `${batch.where}: it follows the last batch of its task, ${this.#last}`;
    });
    if (!batch.last) return;
    this.#last = batch.where;
    const open = this.ended.findIndex((ended, i) => !ended && !repeats.includes(i));
    findings.expect('outputs', open < 0 || !batch.continues, () => {
      return `${batch.where}: the operator was flushed, but producer ${open} had not ended`;
    });
  }

  /** Checks that each producer's numbers rise (V1). Returns how many records were consumed, or null if unknown. */
  #inputs(batch: Batch): number | null {
    const { findings } = this.#options;
    let consumed: number | null = 0;
    for (const { producer, seq } of batch.inputs) {
      findings.examined('inputs', 'ranges');
      const before = this.committedSeqs[producer];
      if (before === undefined) {
        findings.expect('inputs', false, () => `${batch.where}: there is no producer ${producer}`);
        continue;
      }
      this.committedSeqs[producer] = Math.max(seq, before ?? 0);
      if (before === null) {
        consumed = null;
        continue;
      }
      const mayStay = batch.absolute || batch.ended.includes(producer);
      const rises = seq > before ? !this.ended[producer] : seq === before && mayStay;
      const sound = findings.expect('inputs', rises, () => {
        const after = this.ended[producer] ? `its end at ${before}` : `number ${before}`;
        return `${batch.where}: consumed producer ${producer} up to ${seq}, after ${after}`;
      });
      if (!sound) consumed = null;
      else if (consumed !== null) consumed += seq - before;
    }
    for (const producer of batch.ended) this.ended[producer] = true;
    return consumed;
  }

  /** Checks that a port's outputs are consecutive and contain the declared records (V3). */
  #outputs(batch: Batch): void {
    const { findings, toFile } = this.#options;
    for (const { port, firstSeq, numbers, tuples } of batch.outputs) {
      findings.examined('outputs', toFile ? 'appends placed' : 'blocks placed');
      const before = this.placed[port];
      this.placed[port] = firstSeq + numbers - 1;
      if (before === undefined) {
        findings.expect('outputs', false, () => `${batch.where}: there is no receiver ${port}`);
        continue;
      }
      findings.expect('outputs', before === null || firstSeq === before + 1, () => {
        return `${batch.where}: output ${firstSeq} for receiver ${port} follows number ${before}`;
      });
      findings.expect('outputs', toFile || tuples === numbers, () => {
        return `${batch.where}: a block for receiver ${port} declares ${numbers} records but contains ${tuples}`;
      });
    }
    batch.acked.forEach((seq, port) => {
      this.acked[port] = Math.max(this.acked[port] ?? 0, seq);
      const placed = this.placed[port] ?? null;
      findings.expect('outputs', placed === null || seq <= placed, () => {
        return `${batch.where}: receiver ${port} acknowledged ${seq}, but only ${placed} were sent`;
      });
    });
  }

  /** Checks the counters against the inputs consumed and the outputs logged (V2, V3, V4). */
  #counted(batch: Batch, consumed: number | null): void {
    const { findings, copies, isStream } = this.#options;
    const toFile = this.#options.toFile || batch.toFormerSink;
    if (this.counts === null) return;
    const grew = (name: 'in' | 'out' | 'filtered' | 'dead'): number =>
      batch.counts[name] - (this.counts?.[name] ?? 0);
    const tuplesIn = grew('in');
    const out = grew('out');
    const filtered = grew('filtered');
    const dead = grew('dead');
    findings.expect('inputs', consumed === null || tuplesIn === consumed, () => {
      return `${batch.where}: ${tuplesIn} records were processed, but ${consumed} were consumed`;
    });
    findings.expect('inputs', batch.kept === null || batch.kept === tuplesIn, () => {
      return `${batch.where}: ${batch.kept} inputs were logged, but ${tuplesIn} were processed`;
    });
    const logged = toFile
      ? batch.tuples
      : batch.outputs.reduce((sum, { port, tuples }) => sum + tuples / (copies[port] ?? 1), 0);
    findings.expect(toFile ? 'sink' : 'outputs', Math.abs(logged - out) < 1e-6, () => {
      return `${batch.where}: ${out} outputs were counted, but ${batch.tuples} were logged`;
    });
    findings.expect('letters', batch.dead.length === dead, () => {
      return `${batch.where}: ${dead} dead letters were counted, but ${batch.dead.length} were logged`;
    });
    findings.examined('counts', 'batches');
    findings.examined('counts', 'tuples', tuplesIn);
    // what failed after the end of the input was no input
    const rejected = batch.dead.filter(({ resend }) => resend?.isResult).length;
    const answered = tuplesIn - filtered - (batch.last ? 0 : dead - rejected);
    const results = out + rejected;
    const exact = batch.fanOut ? answered >= 0 && results >= answered : results === answered;
    const adds = isStream ? filtered <= tuplesIn && results >= answered : exact;
    findings.expect('counts', adds && filtered >= 0, () => {
      return `${batch.where}: ${tuplesIn} in, ${filtered} filtered and ${dead} failed, but ${out} out`;
    });
  }

  /** Checks that a checkpoint agrees with the records before it (V5). */
  #checkpoint(batch: Batch, full: NonNullable<RecordState['full']>): void {
    const { findings } = this.#options;
    full.committedSeqs.forEach((seq, producer) => {
      const known = this.committedSeqs[producer];
      findings.expect('inputs', known === null || known === seq, () => {
        return `${batch.where}: the checkpoint has producer ${producer} at ${seq}, the log at ${known}`;
      });
      this.committedSeqs[producer] = known ?? seq;
    });
    full.placed.forEach((seq, port) => {
      const known = this.placed[port];
      findings.expect('outputs', known === null || known === seq, () => {
        return `${batch.where}: the checkpoint has receiver ${port} at ${seq}, the log at ${known}`;
      });
      this.placed[port] = known ?? seq;
    });
    full.ended.forEach((ended, producer) => {
      if (ended) this.ended[producer] = true;
    });
  }
}
