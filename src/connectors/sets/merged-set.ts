/**
 * The files of a folder or a pattern, read side by side for event time. Each file is a split, and `Splits` chooses
 * the next piece. That order depends on timing, so the task logs the records.
 *
 *   M1  A file that was begun keeps its decoder and a buffer of about one piece, but no descriptor.
 *   M2  Most positions are partial: they hold only the files that were just read. One in a while holds all of them,
 *       so the average position is short however many files there are.
 */
import { isFault, present, type Timer } from '../../core/index.ts';
import { routeLines } from '../external/route-lines.ts';
import { fileLocation } from '../locations.ts';
import {
  joinRecords,
  type Source,
  type SourceEnd,
  type SourceOptions,
  type SourceRecords,
  type SourceStep,
} from '../source.ts';
import { NO_FILE, type SourceInput } from '../source-input.ts';
import { type Piece, Splits } from '../splits.ts';
import type { OpenFile, RenamedKeys } from '../text/renamed-keys.ts';
import type { TextPosition } from '../text/text-identity.ts';
import { type SetFile, TextSource } from '../text/text-source.ts';
import type { FilePlace } from './input-list.ts';
import { listedKeys } from './listed-keys.ts';
import { LOOK_MS, NewFiles } from './new-files.ts';
import { reopenedInput } from './reopened-input.ts';
import { moved } from './set-source.ts';

/** A whole position is due after so many bytes of records per file in it, or after one step per file. */
const BYTES_PER_PLACE = 1024;

/** `SourcePosition` of this connector. Its `offset` is the bytes read of all files. */
interface MergedPosition extends TextPosition {
  readonly places: readonly FilePlace[];
  readonly isPartial?: true;
}

/** Files in an external system. The engine reopens such a source at its last position alone, so none is partial. */
export interface FileStore {
  /** As in `NewFiles`. */
  readonly completeAt: number | null;
  open(file: SetFile): SourceInput;
  /** The stored list, which was `files`, after adding the new ones. */
  addTo(files: readonly SetFile[]): Promise<readonly SetFile[]>;
}

export class MergedSet implements Source {
  readonly name: string;
  readonly isReplayable = false;
  readonly splits: Splits;
  readonly #options: SourceOptions;
  readonly #store: FileStore | null;
  readonly #keys: RenamedKeys<SetFile>;
  readonly #newFiles: Pick<FileStore, 'addTo' | 'completeAt'> | null;
  #files: readonly SetFile[] = [];
  readonly #numbers = new Map<string, number>();
  readonly #places = new Map<number, FilePlace>();
  readonly #begun = new Map<number, TextSource>();
  /** Files whose places may be in no logged position yet. */
  readonly #changed = new Set<number>();
  /** What was given since the last whole position; null while `position` is whole (M2). */
  #sinceWhole: { steps: number; bytes: number } | null = null;
  /** The last step had records, so the task has logged its position. */
  #isLogged = false;
  #bytes: number;
  #size = 0;
  #timer: Timer | null = null;

  constructor(options: SourceOptions, files: readonly SetFile[], store: FileStore | null = null) {
    const { file, follow, splits } = options.plan.spec.sources[options.index];
    const from = options.from as MergedPosition | null;
    this.name = file;
    this.splits = new Splits(splits);
    this.#options = options;
    this.#store = store;
    this.#keys = listedKeys(options, store?.open.bind(store));
    this.#newFiles = follow ? (store ?? new NewFiles(options)) : null;
    this.#bytes = from?.offset ?? 0;
    for (const place of from?.places ?? []) this.#places.set(place[0], place);
    this.#add(files);
  }

  get position(): MergedPosition {
    const all = { identity: NO_FILE, offset: this.#bytes, crc: 0 };
    if (this.#sinceWhole === null) return { ...all, places: [...this.#places.values()] };
    const places = [...this.#changed].map((number) =>
      present(this.#places.get(number), 'a file that was read has a place'),
    );
    return { ...all, places, isPartial: true };
  }

  get checkedAt(): number {
    return this.#newFiles?.completeAt ?? 0;
  }

  get bytesRead(): number {
    return this.#bytes;
  }

  async unreadBytes(): Promise<number> {
    return Math.max(0, this.#size - this.#bytes);
  }

  async findEnd(): Promise<SourceEnd | null> {
    const at = this.#newFiles?.completeAt ?? null;
    let owed = this.#files.length;
    const isReached = (): boolean => {
      while (owed > 0 && !this.#isUnread(owed - 1)) owed -= 1;
      return owed === 0;
    };
    return at === null ? null : { at, isReached };
  }

  async take(first: number, most: number): Promise<SourceStep> {
    if (this.#options.until !== null) return { kind: 'end' }; // all records before it are in the task's log
    if (this.#isLogged) {
      this.#isLogged = false;
      this.#changed.clear();
      if (this.#store === null) this.#sinceWhole ??= { steps: 0, bytes: 0 };
    }
    await this.#look();
    for (let piece = this.splits.next(); piece !== null; piece = this.splits.next()) {
      const steps = await this.#read(piece, most);
      // Once its end is logged, a file in a store is never opened again.
      if (steps.length === 0 && this.#store !== null) return routeLines(this.#options, first, []);
      if (steps.length === 0) continue;
      const step = { ...joinRecords(steps), split: piece.split, holder: steps.at(-1)?.holder };
      this.#gave(step);
      return step;
    }
    return this.splits.isBlocked || this.#newFiles !== null ? { kind: 'waiting' } : { kind: 'end' };
  }

  /** Checks the files that have not ended; the others were checked at their ends. */
  async confirm(): Promise<void> {
    if (this.#options.until !== null) return;
    for (const { number } of this.#files) {
      if (this.#isUnread(number)) await (await this.#open(number)).close();
    }
  }

  async close(): Promise<void> {
    this.#timer?.cancel();
    for (const source of this.#begun.values()) await source.close();
  }

  #add(files: readonly SetFile[]): void {
    for (const { name, number, identity, isSeen } of files.slice(this.#files.length)) {
      this.#numbers.set(name, number);
      if (isSeen === true) continue;
      this.#size += identity.size;
      if (this.#places.get(number)?.length !== 1) this.splits.open(name);
    }
    this.#files = files;
  }

  #isUnread(number: number): boolean {
    return this.#files[number].isSeen !== true && this.#places.get(number)?.length !== 1;
  }

  async #look(): Promise<void> {
    if (this.#newFiles === null || this.#timer !== null) return;
    this.#add(await this.#newFiles.addTo(this.#files));
    this.#timer = this.#options.clock.timer(LOOK_MS, () => {
      this.#timer = null;
      this.#options.arrived();
    });
  }

  /** Counts the bytes read, to decide when a position must list every file again (M2). */
  #gave({ bytes }: SourceRecords): void {
    this.#isLogged = true;
    const since = this.#sinceWhole;
    if (since === null) return;
    since.steps += 1;
    since.bytes += bytes;
    const { size } = this.#places;
    if (since.steps >= size || since.bytes >= size * BYTES_PER_PLACE) this.#sinceWhole = null;
  }

  /** Reads at least half of the piece, unless the file ends, or `most` records or a range were read. */
  async #read({ split, bytes }: Piece, most: number): Promise<readonly SourceRecords[]> {
    const number = present(this.#numbers.get(split), 'a split is a listed file');
    const steps: SourceRecords[] = [];
    for (let [count, read] = [0, 0]; count < most && read < bytes / 2;) {
      const take = () => this.#takeFrom(number, most - count, bytes);
      const step = await take().catch(async (error: unknown) => {
        if (!isFault(error, 'SOURCE_MISSING') && !isFault(error, 'SOURCE_CHANGED')) throw error;
        await this.#forget(number); // opening it again finds it if it was rotated, or says what is wrong
        return take();
      });
      if (step === null) {
        this.splits.end(split);
        break;
      }
      steps.push(step);
      if (step.holder !== undefined) break; // another reader may hold the next range
      count += step.count;
      read += step.bytes;
    }
    return steps;
  }

  /** Null at the end of the file. */
  async #takeFrom(number: number, most: number, bytes: number): Promise<SourceRecords | null> {
    const source = this.#begun.get(number) ?? (await this.#open(number));
    this.#begun.set(number, source);
    if (!this.#places.has(number)) {
      const { seen } = this.#files[number];
      this.#moveTo(number, source, seen === undefined ? 0 : await source.pass(seen));
    }
    const [, records = 0, , , bytesRead = 0] = this.#places.get(number) ?? [];
    source.readAtATime(bytes);
    source.limitRanges(bytes);
    const step = await source.take(records, most);
    if (step.kind === 'records') {
      this.#moveTo(number, source, records + step.count);
      return step;
    }
    await source.confirm();
    await this.#forget(number);
    this.#bytes += this.#files[number].identity.size - bytesRead;
    this.#places.set(number, [number]);
    this.#changed.add(number);
    return null;
  }

  #moveTo(number: number, { position, bytesRead }: TextSource, records: number): void {
    const [, , , , before = 0] = this.#places.get(number) ?? [];
    this.#bytes += bytesRead - before;
    this.#places.set(number, [number, records, position.offset, position.crc, bytesRead]);
    this.#changed.add(number);
  }

  async #forget(number: number): Promise<void> {
    await this.#begun.get(number)?.close();
    this.#begun.delete(number);
  }

  /** Opens a file at its place, under its new name if it was rotated (M1). */
  async #open(number: number): Promise<TextSource> {
    const { plan, fs } = this.#options;
    const [, , offset = 0, crc = 0] = this.#places.get(number) ?? [];
    const open = async (file: SetFile): Promise<TextSource> => {
      const { name, path, identity } = file;
      const options = { ...this.#options, from: { identity, offset, crc }, until: null };
      if (this.#store)
        return TextSource.open(options, { ...file, content: this.#store.open(file) });
      const location =
        path === undefined ? fileLocation(plan.spec, name) : { kind: 'local' as const, path };
      return TextSource.open(options, { ...file, content: await reopenedInput(location, fs) });
    };
    const listed = this.#files[number];
    const checkKeys = (opened: OpenFile) => this.#keys.check(listed, this.#files, opened);
    const file = { ...listed, checkKeys };
    if (this.#store !== null) return open(file);
    return open(file).catch(async (error: unknown) => open(await moved({ plan }, file, error)));
  }
}
