/**
 * The log of one source task: positions in its file, each with what had been sent by then.
 *
 *   V6  a position never goes back, and has sent each of its lines to exactly one task of each consumer stage
 *   V7  the file is the same from the first record to the last; where the stream was ended by hand,
 *       it ends at one place
 *
 * A source that can be read again logs a position after its consumers have acknowledged it. Any other logs each
 * batch before sending it, and the meta of each record points to the newest one that has been acknowledged.
 */
import type { FileEntry, FileSystem } from '../hydfs/index.ts';
import { decodeRecord } from '../kernels/index.ts';
import { decodeLogMeta, type SourceState } from '../worker/index.ts';
import { type CutFile, eachEntry } from './cut.ts';
import type { Findings } from './findings.ts';
import { WriterRules } from './writers.ts';

export class SourceLog {
  /** What the newest record says; null before the first. */
  last: SourceState | null = null;
  /** By consumer task, the numbers that it has acknowledged. */
  acked: readonly number[] = [];
  /** Whether batches are logged before they are sent, so that nothing beyond `last` has been sent. */
  isWriteAhead = false;
  /** The records that may not have been acknowledged, oldest first. */
  readonly #pending: { readonly offset: number; readonly placed: readonly number[] }[] = [];
  readonly #findings: Findings;
  readonly #file: CutFile;
  readonly #writers: WriterRules;
  readonly #isOneFile: boolean;
  readonly #consumerStages: (source?: number) => number;

  /** @param options.isOneFile false: another file follows, as in a folder or a log that is rotated */
  constructor(options: {
    findings: Findings;
    file: CutFile;
    newest: number | null;
    isOneFile: boolean;
    /** By default, of the task's own source. */
    consumerStages: (source?: number) => number;
  }) {
    const { findings, file, newest, isOneFile, consumerStages } = options;
    this.#isOneFile = isOneFile;
    this.#consumerStages = consumerStages;
    this.#findings = findings;
    this.#file = file;
    this.#writers = WriterRules.ofTask(findings, file, newest);
  }

  async read(fs: FileSystem): Promise<void> {
    await eachEntry(fs, this.#file, this.#findings, (entry) => this.take(entry));
  }

  take(entry: FileEntry): void {
    const standing = this.#writers.take(entry);
    if (entry.kind === 'open' || standing === 'repeat') return;
    const state = decodeRecord(entry.data).state as SourceState;
    this.#check(state, `${this.#file.name}: record ${entry.seq}`);
    this.last = state;
    this.#noteAcked(entry, state.position.placed);
  }

  #noteAcked({ offset, meta }: FileEntry, placed: readonly number[]): void {
    this.isWriteAhead = meta.length > 0;
    const ackedOffset = this.isWriteAhead ? decodeLogMeta(meta) : offset;
    this.#pending.push({ offset, placed });
    while (this.#pending.length > 0 && this.#pending[0].offset <= ackedOffset) {
      this.acked = this.#pending[0].placed;
      this.#pending.shift();
    }
  }

  #check(state: SourceState, where: string): void {
    const { position, identity, stopAt } = state;
    this.#findings.examined('inputs', 'source positions');
    const { placed, markers = [] } = position;
    const sent = placed.reduce((sum, count, i) => sum + count - (markers[i] ?? 0), 0);
    const others = Object.entries(position.tables ?? {});
    const own = others.reduce((rest, [, count]) => rest - count, position.line);
    const due = others.reduce(
      (sum, [source, count]) => sum + count * this.#consumerStages(Number(source)),
      own * this.#consumerStages(),
    );
    this.#findings.expect('counts', sent === due, () => {
      return `${where}: ${position.line} lines were read but ${sent} records were sent`;
    });
    if (this.last === null) return;
    const { position: before, identity: known, stopAt: end } = this.last;
    const onward =
      position.line >= before.line &&
      (!this.#isOneFile || position.offset >= before.offset) &&
      position.placed.every((seq, i) => seq >= (before.placed.at(i) ?? 0));
    this.#findings.expect('inputs', onward, () => {
      return `${where}: the source went back from line ${before.line} to line ${position.line}`;
    });
    const same =
      !this.#isOneFile || (identity.size === known.size && identity.inode === known.inode);
    this.#findings.expect(
      'inputs',
      same,
      () => `${where}: the source switched to a different file`,
    );
    this.#findings.expect('inputs', end === null || stopAt?.line === end.line, () => {
      return `${where}: the stream ended at line ${end?.line} and again at another position`;
    });
  }
}
