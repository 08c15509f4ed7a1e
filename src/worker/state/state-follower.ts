/**
 * Reads the state of a task while another attempt is still writing its log.
 *
 * F1  It yields a snapshot that a committed checkpoint names, and then each later change once, in order. That is what
 *     a recovery would read had no later snapshot been taken, so later ones are ignored.
 * F2  The writer trims both files without regard to readers. A read that finds a gap fails with FILE_TRIMMED.
 */
import { assert } from '../../core/index.ts';
import type { FileSystem } from '../../hydfs/index.ts';
import { type TaskRef, walFileName } from '../../job/index.ts';
import { decodeRecord } from '../../kernels/index.ts';
import type { KeptState } from '../../operator/index.ts';
import { decodeLogMeta } from '../commits/log-meta.ts';
import { recordState, type StateSnapshot } from '../commits/recovered-task.ts';
import { appendsFrom, snapshotParts } from './state-snapshots.ts';

export class StateFollower {
  readonly #fs: FileSystem;
  readonly #task: TaskRef;
  readonly #name: string;
  /** The byte of the log up to which its changes have been yielded. */
  #offset = 0;

  constructor(fs: FileSystem, task: TaskRef) {
    this.#fs = fs;
    this.#task = task;
    this.#name = walFileName(task);
  }

  /** The newest snapshot, if there is one. Call it once, before `changes`. */
  async *snapshot(): AsyncGenerator<KeptState> {
    // Without a snapshot, the log was trimmed only before an edit made the stage stateful. A later `stat` could also
    // show the trim for a snapshot that the search has just missed.
    const { trimmedTo, length } = await this.#fs.stat(this.#name);
    const snapshot = length > trimmedTo ? await this.#newestSnapshot(trimmedTo, length) : null;
    this.#offset = snapshot?.offset ?? trimmedTo;
    if (snapshot === null) return;
    for await (const state of snapshotParts(this.#fs, this.#task, snapshot)) yield { state };
  }

  /** The changes that have committed since the last call. */
  async *changes(): AsyncGenerator<KeptState> {
    const { length } = await this.#fs.stat(this.#name);
    if (this.#offset === length) return;
    for await (const { offset, data } of appendsFrom(this.#fs, this.#name, this.#offset)) {
      assert(offset === this.#offset, 'the records of a followed log are contiguous (F2)');
      for (const state of decodeRecord(data).changes ?? []) yield { state };
      this.#offset += data.length;
      if (this.#offset === length) return;
    }
    assert(false, 'a followed log has all the bytes that it had committed (F1)');
  }

  /** Searches from the checkpoint at which a recovery would begin, which the last record names. */
  async #newestSnapshot(trimmedTo: number, length: number): Promise<StateSnapshot | null> {
    let from = trimmedTo;
    for await (const { kind, meta } of this.#fs.entries(this.#name, { fromOffset: length - 1 })) {
      if (kind !== 'append') continue;
      from = Math.max(from, decodeLogMeta(meta));
      break;
    }
    let snapshot: StateSnapshot | null = null;
    for await (const { offset, data } of appendsFrom(this.#fs, this.#name, from)) {
      if (offset >= length) break;
      snapshot = recordState(decodeRecord(data)).full?.snapshot ?? snapshot;
    }
    return snapshot;
  }
}
