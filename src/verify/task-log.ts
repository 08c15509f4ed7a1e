/** The write-ahead log of one stage task, read into `TaskRules`. */
import type { FileEntry, FileSystem } from '../hydfs/index.ts';
import { formerWriter, type JobSpec, type LogFormat } from '../job/index.ts';
import { countResults, decodeRecord, type WalOutput, type WalRecord } from '../kernels/index.ts';
import { decodeBinaryBlock, decodeBlock, isBinaryBlock } from '../tuples/index.ts';
import { inPresentLayout, isForFormerSink, presentProducer, recordState } from '../worker/index.ts';
import { type CutFile, eachEntry } from './cut.ts';
import type { Findings } from './findings.ts';
import type { Batch, PlacedOutput, TaskRules } from './task-rules.ts';
import { type Standing, WriterRules } from './writers.ts';

export interface TaskLogOptions {
  readonly findings: Findings;
  readonly file: CutFile;
  readonly rules: TaskRules;
  /** the format of the output log that the task writes or has written; else null */
  readonly output: LogFormat | null;
  /** converts the records from before an edit of the job's graph */
  readonly edited?: { readonly spec: JobSpec; readonly stage: number };
  /** the newest epoch given out to the task; null when it is not looked at */
  readonly newest: number | null;
  /** takes every record, with the number of its first dead letter */
  readonly recorded: (record: WalRecord, firstLetter: number, toFile: boolean) => void;
}

export class TaskLog {
  readonly #options: TaskLogOptions;
  readonly #writers: WriterRules;
  /** True when records are missing, so that what they placed cannot be known. */
  incomplete: boolean;

  constructor(options: TaskLogOptions) {
    const { findings, file, newest } = options;
    this.#options = options;
    this.incomplete = file.trimmedTo > 0;
    this.#writers = WriterRules.ofTask(findings, file, newest);
  }

  async read(fs: FileSystem): Promise<void> {
    const { file, findings } = this.#options;
    if (file.trimmedTo > 0) {
      const rest = `verification starts at a checkpoint in the remaining part of ${file.name}`;
      for (const id of ['inputs', 'outputs', 'counts'] as const) findings.note(id, rest);
    }
    await eachEntry(fs, file, findings, (entry) => this.take(entry));
  }

  take(entry: FileEntry): void {
    const standing: Standing = this.#writers.take(entry);
    if (entry.kind === 'open' || standing === 'repeat') return;
    if (standing === 'after-hole') this.incomplete = true;
    const { rules, recorded, file, edited } = this.#options;
    const logged = decodeRecord(entry.data);
    const former = edited && formerWriter(edited.spec, edited.stage);
    const toFormerSink = edited !== undefined && isForFormerSink(logged, edited.spec, edited.stage);
    const output = former === undefined || toFormerSink ? this.#options.output : null;
    const record = edited
      ? { ...inPresentLayout(logged, edited.spec, edited.stage), outputs: logged.outputs }
      : logged;
    const where = `${file.name}: record ${entry.seq}`;
    const batch = {
      ...batchOf(record, { where, continues: standing === 'next', output }),
      toFormerSink,
    };
    if (toFormerSink && former?.hadLog === false) {
      // This record only repeats the task's last append to the sink, which may have been trimmed.
      this.incomplete ||= rules.batches === 0;
      rules.take({ ...batch, dead: [], continues: rules.batches > 0 });
      return;
    }
    rules.take(batch);
    recorded(record, recordState(record).counts.dead - record.dead.length + 1, output !== null);
  }
}

/** A batch that a task committed to its sink, before an edit gave it a log and possibly further sources. */
export function beforeFirstLog(batch: Batch, spec: JobSpec, stage: number): Batch {
  const moved = (producer: number): number => presentProducer(spec, stage, producer);
  return {
    ...batch,
    toFormerSink: true,
    inputs: batch.inputs.map(({ producer, seq }) => ({ producer: moved(producer), seq })),
    ended: batch.ended.map(moved),
    retry: batch.retry && { ...batch.retry, producers: moved(batch.retry.producers - 1) + 1 },
  };
}

function batchOf(
  record: WalRecord,
  about: { readonly where: string; readonly continues: boolean; readonly output: LogFormat | null },
): Batch {
  const { ended, counts, acked, full, last = false } = recordState(record);
  const placed = record.outputs.map((output) => placedOutput(output, about.output));
  return {
    where: about.where,
    continues: about.continues,
    inputs: record.inputs.map(({ producer, seq }) => ({ producer: Number(producer), seq })),
    absolute: false,
    ended,
    outputs: placed,
    tuples: placed.reduce((sum, { tuples }) => sum + tuples, 0),
    fanOut: placed.some(({ fanOut }) => fanOut),
    dead: record.dead,
    kept: keptTuples(record),
    counts,
    acked,
    full,
    last,
    retry: full?.retry === undefined ? null : { number: full.retry, producers: full.ended.length },
  };
}

function placedOutput(
  output: WalOutput,
  log: LogFormat | null,
): PlacedOutput & { fanOut: boolean } {
  const { consumer: port, firstSeq, count: numbers, block: bytes } = output;
  if (log !== null)
    return { port, firstSeq, numbers, tuples: countResults(bytes, log), fanOut: true };
  if (isBinaryBlock(bytes)) {
    return { port, firstSeq, numbers, tuples: decodeBinaryBlock(bytes).count, fanOut: false };
  }
  const block = decodeBlock(bytes);
  return { port, firstSeq, numbers, tuples: block.count, fanOut: block.fan !== null };
}

function keptTuples({ keep }: WalRecord): number | null {
  if (keep.length === 0) return null;
  return keep.reduce((sum, { block, skip }) => sum + decodeBlock(block).count - skip, 0);
}
