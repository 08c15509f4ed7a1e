/**
 * States on their way from one task of a stage to another: a file for each task that gets some.
 *
 *   moved/STAGE-TASK = *( *states end )          ; for each writer, which is the task that gives them up
 *   end = << [version: uint, first: uint] >>     ; CBOR, as the data and as the meta of the append
 *
 *   M1  Only what has an end counts: the appends of its writer from number `first` on. What a dead attempt has left
 *       in front of that is nothing.
 *   M2  For each version of the slot table a writer has one end at most. Whoever finds it writes nothing more: its
 *       states are those of its log, which are the same for every attempt.
 */
import { type FileEntry, type FileSystem, type FileWriter, lengthOf } from '../../hydfs/index.ts';
import { movedStatesFileName, type TaskRef, taskWriterName } from '../../job/index.ts';
import { decodeCbor, encodeCbor } from '../../wire/index.ts';

type End = readonly [version: number, first: number];

/** What one task gives to another when the slot table changes to a version. */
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

  /** What was added since the last end is nothing. */
  begin(): void {
    this.#first = this.#seq + 1;
  }

  /** Resolves when `states` are durable. */
  async add(states: Uint8Array): Promise<void> {
    this.#writer ??= await this.#open();
    if (!this.#isWhole) await this.#append(this.#writer, { parts: [states] });
  }

  /** Resolves when all that was added since `begin` counts. */
  async end(): Promise<void> {
    if (this.#writer === null || this.#isWhole) return;
    const end: End = [this.#version, this.#first];
    const meta = encodeCbor(end);
    await this.#append(this.#writer, { parts: [meta], meta });
    this.#isWhole = true;
  }

  /** M2. */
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

/** By the writers that gave them, the numbers of the last ends whose states were taken in. */
export type TakenStates = Readonly<Record<string, number>>;

/** What the log of a task says about states that have moved. */
export interface MovedStates {
  /** The newest slot table of its stage by which it has given up what belongs to others. */
  readonly version: number;
  readonly taken: TakenStates;
}

export const nothingMoved: MovedStates = { version: 1, taken: {} };

/** States in the file of a task that were not taken in. */
export interface ArrivedStates {
  readonly taken: TakenStates;
  read(): AsyncIterable<Uint8Array>;
  /** Removes what is not needed any more when `taken` is durable. */
  trim(): Promise<void>;
}

/** What has come for `task` since `taken` (M1); null: nothing. */
export async function arrivedStates(
  fs: FileSystem,
  task: TaskRef,
  taken: TakenStates,
): Promise<ArrivedStates | null> {
  const name = movedStatesFileName(task);
  const length = (await lengthOf(fs, name)) ?? 0;
  if (length === 0) return null;
  const sets: { readonly writer: string; readonly first: number; readonly end: number }[] = [];
  /** Where the states begin that have no end yet, by writer. */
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
