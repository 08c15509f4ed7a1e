/**
 * Reads the listed objects one after the other, each with the reader for files. The end of an object is
 * a step of its own, so once that is logged the source task never needs the object again.
 */
import type { Timer } from '../../core/index.ts';
import { routeLines } from '../external/route-lines.ts';
import { listedKeys } from '../sets/listed-keys.ts';
import type { Source, SourceEnd, SourceOptions, SourceStep } from '../source.ts';
import type { OpenFile, RenamedKeys } from '../text/renamed-keys.ts';
import { READ_BYTES } from '../text/text-buffer.ts';
import type { TextPosition } from '../text/text-identity.ts';
import { type SetFile, TextSource } from '../text/text-source.ts';
import type { ObjectInput } from './object-input.ts';
import type { ObjectList } from './object-list.ts';

/** Objects whose first range is requested early; otherwise small ones would cost a round trip each. */
const OBJECTS_AHEAD = 16;

interface ObjectPosition {
  /** The number of the object in the list. */
  readonly file: number;
  /** Those that were read of it. */
  readonly records: number;
  /** Null at its start. */
  readonly text: TextPosition | null;
}

export class ObjectSource implements Source {
  readonly name: string;
  readonly isReplayable = false;
  position: ObjectPosition;
  readonly #task: SourceOptions;
  readonly #list: ObjectList;
  readonly #keys: RenamedKeys<SetFile>;
  readonly #ahead = new Map<number, ObjectInput>();
  #current: TextSource | null = null;
  #bytesBefore: number;
  #timer: Timer | null = null;

  constructor(task: SourceOptions, list: ObjectList) {
    this.name = task.plan.spec.sources[task.index].file;
    this.position = (task.from as ObjectPosition | null) ?? { file: 0, records: 0, text: null };
    this.#task = task;
    this.#list = list;
    this.#keys = listedKeys(task, (file) => list.open(file, { isOneOfMany: false }));
    this.#bytesBefore = this.#bytesOf(this.position.file);
  }

  get checkedAt(): number {
    return this.#list.completeAt ?? 0;
  }

  get bytesRead(): number {
    return this.#bytesBefore + (this.#current?.bytesRead ?? 0);
  }

  async unreadBytes(): Promise<number> {
    return Math.max(0, this.#bytesOf(this.#list.files.length) - this.bytesRead);
  }

  async findEnd(): Promise<SourceEnd | null> {
    const [at, count] = [this.#list.completeAt, this.#list.files.length];
    return at === null ? null : { at, isReached: () => this.position.file >= count };
  }

  async take(first: number, most: number): Promise<SourceStep> {
    const { file, records } = this.position;
    if (file === this.#list.files.length) {
      const { plan, index, clock, arrived } = this.#task;
      if (!plan.spec.sources[index].follow) return { kind: 'end' };
      if (file === (await this.#list.addNew()).length) {
        this.#timer?.cancel();
        this.#timer = clock.timer(this.#list.dueInMs, arrived);
        return { kind: 'waiting' };
      }
    }
    if (this.#list.files[file].isSeen) return this.#finishObject(first);
    this.#current ??= await this.#open();
    const step = await this.#current.take(records, most);
    if (step.kind === 'records') {
      this.position = { file, records: records + step.count, text: this.#current.position };
      return step;
    }
    await this.#current.close();
    this.#current = null;
    this.#bytesBefore += this.#list.files[file].identity.size;
    return this.#finishObject(first);
  }

  /** Every range was read with the object's ETag as a condition. */
  async confirm(): Promise<void> {}

  async close(): Promise<void> {
    this.#timer?.cancel();
    this.#list.close();
    await this.#current?.close();
  }

  /** Moves to the next object that is not skipped. */
  #finishObject(first: number): Promise<SourceStep> {
    let file = this.position.file + 1;
    while (this.#list.files.at(file)?.isSeen) file += 1;
    this.position = { file, records: 0, text: null };
    return routeLines(this.#task, first, []);
  }

  async #open(): Promise<TextSource> {
    const { file: number, text: from } = this.position;
    const { files } = this.#list;
    for (const file of files.slice(number, number + OBJECTS_AHEAD)) {
      if (file.isSeen || this.#ahead.has(file.number)) continue;
      const input = this.#list.open(file, { isOneOfMany: false });
      input.prefetch();
      this.#ahead.set(file.number, input);
    }
    const content = this.#ahead.get(number) ?? null;
    this.#ahead.delete(number);
    const checkKeys = (open: OpenFile) => this.#keys.check(files[number], files, open);
    const file = { ...files[number], content, checkKeys };
    const source = await TextSource.open({ ...this.#task, from }, file);
    if (files[number].identity.size > READ_BYTES) source.readAtATime(READ_BYTES);
    return source;
  }

  /** The size of the first `count` objects, without the skipped ones. */
  #bytesOf(count: number): number {
    const read = this.#list.files.slice(0, count).filter(({ isSeen }) => !isSeen);
    return read.reduce((sum, { identity }) => sum + identity.size, 0);
  }
}
