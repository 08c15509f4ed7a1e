/**
 * State in transit between the tasks of a stage, in one file per receiving task.
 *
 *   moved/STAGE-TASK = *( *states end )          ; per writer, which is the sending task
 *   end = << [version: uint, first: uint] >>     ; CBOR, as the data and as the meta of the append
 *
 * M1  Only appends covered by an end are valid: those of the same writer from number `first` on.
 *     Earlier ones, left by a crashed attempt, are ignored.
 * M2  A writer has at most one end per slot table version. An attempt that finds it writes nothing
 *     more: the state comes from the task's log, so it is the same in every attempt.
 */
import { type FileEntry, type FileSystem, type FileWriter, lengthOf } from '../../hydfs/index.ts';
import { movedStatesFileName, type TaskRef, taskWriterName } from '../../job/index.ts';
import { decodeCbor, encodeCbor } from '../../wire/index.ts';

type End = readonly [version: number, first: number];

/** The state that one task sends to another for one version of the slot table. */
export class GivenStates {
  readonly #fs: FileSystem;
  readonly #from: TaskRef & { readonly epoch: number };
  readonly #to: TaskRef;
  readonly #version: number;
  #writer: FileWriter | null = null;
  #seq = 0;
  #first = 0;
  #isWhole = false;

  constructor(
    fs: FileSystem,
    move: { from: TaskRef & { readonly epoch: number }; to: TaskRef; version: number },
  ) {
    this.#fs = fs;
    this.#from = move.from;
    this.#to = move.to;
    this.#version = move.version;
  }

  /** Discards whatever was added since the last end. */
  begin(): void {
    this.#first = this.#seq + 1;
  }

  /** Resolves when `states` are durable. */
  async add(states: Uint8Array): Promise<void> {
    this.#writer ??= await this.#open();
    if (!this.#isWhole) await this.#append(this.#writer, { parts: [states] });
  }

  /** Resolves when everything added since `begin` is committed. */
  async end(): Promise<void> {
    if (this.#writer === null || this.#isWhole) return;
    const end: End = [this.#version, this.#first];
    const meta = encodeCbor(end);
    await this.#append(this.#writer, { parts: [meta], meta });
    this.#isWhole = true;
  }

  /** Opens the file and checks whether this version already has an end (M2). */
  async #open(): Promise<FileWriter> {
    const name = movedStatesFileName(this.#to);
    const from = taskWriterName(this.#from);
    const writer = await this.#fs.openWriter(name, from, this.#from.epoch, { create: true });
    const { seq, meta } = writer.position;
    this.#seq = seq;
    this.begin();
    this.#isWhole = meta.length > 0 && (decodeCbor(meta) as End)[0] === this.#version;
    return writer;
  }

  #append(writer: FileWriter, entry: { parts: Uint8Array[]; meta?: Uint8Array }): Promise<void> {
    this.#seq += 1;
    return writer.append({ seq: this.#seq, ...entry });
  }
}

/** By sending writer, the sequence number of the last end whose state was imported. */
export type TakenStates = Readonly<Record<string, number>>;

/** The state moves recorded in a task's log. */
export interface MovedStates {
  /** The newest slot table for which the task has handed over the state of the keys it lost. */
  readonly version: number;
  readonly taken: TakenStates;
}

export const nothingMoved: MovedStates = { version: 1, taken: {} };

/** State in a task's file that has not been imported yet. */
export interface ArrivedStates {
  readonly taken: TakenStates;
  read(): AsyncIterable<Uint8Array>;
  /** Removes what is not needed any more when `taken` is durable. */
  trim(): Promise<void>;
}

/** The state that has arrived for `task` since `taken` (M1); null if none. */
export async function arrivedStates(
  fs: FileSystem,
  task: TaskRef,
  taken: TakenStates,
): Promise<ArrivedStates | null> {
  const name = movedStatesFileName(task);
  const length = (await lengthOf(fs, name)) ?? 0;
  if (length === 0) return null;
  const sets: { readonly writer: string; readonly first: number; readonly end: number }[] = [];
  /** By writer, the offset of the first append that has no end yet. */
  const open = new Map<string, number>();
  for await (const { writer, seq, offset, meta } of entriesOf(fs, name, length)) {
    if (meta.length === 0) {
      if (!open.has(writer)) open.set(writer, offset);
      continue;
    }
    open.delete(writer);
    const [, first] = decodeCbor(meta) as End;
    if (seq > (taken[writer] ?? 0)) sets.push({ writer, first, end: seq });
  }
  if (sets.length === 0) return null;
  return {
    taken: { ...taken, ...Object.fromEntries(sets.map(({ writer, end }) => [writer, end])) },
    trim: () => fs.trim(name, Math.min(length, ...open.values())),
    async *read() {
      for await (const { writer, seq, data } of entriesOf(fs, name, length)) {
        const isIn = sets.some((set) => {
          return set.writer === writer && set.first <= seq && seq < set.end;
        });
        if (isIn) yield data;
      }
    },
  };
}

async function* entriesOf(fs: FileSystem, name: string, to: number): AsyncGenerator<FileEntry> {
  for await (const entry of fs.entries(name)) {
    if (entry.offset >= to) return;
    if (entry.kind === 'append') yield entry;
  }
}
