/**
 * Several files as one source: those of a folder or a pattern, one after the other in the order of their
 * names. Records are numbered in each file, and their keys and ids name it.
 *
 * When the source is followed, files of HyDFS or of a table are added that appear later (`new-files.ts`).
 * Local logs are followed by `log-set.ts`.
 */
import { fault, isFault, type Timer } from '../../core/index.ts';
import { gapNote, readGapChoice } from '../../job/index.ts';
import { fileLocation } from '../locations.ts';
import type { Source, SourceEnd, SourceOptions, SourceStep } from '../source.ts';
import type { SourceInput } from '../source-input.ts';
import type { RenamedKeys } from '../text/renamed-keys.ts';
import type { TextPosition } from '../text/text-identity.ts';
import { type SetFile, TextSource } from '../text/text-source.ts';
import { findAgain } from './find-again.ts';
import type { SetPlace } from './input-list.ts';
import { listedKeys } from './listed-keys.ts';
import { LOOK_MS, NewFiles } from './new-files.ts';
import { ReadAhead } from './read-ahead.ts';

/** `SourcePosition` of this connector: that of the present file, and which one it is. */
interface SetPosition extends TextPosition, SetPlace {
  /**
   * Whether the present file has been read to its end, so that the user may remove it. Only a followed source stores
   * it. Absent if never recorded.
   */
  readonly isRead?: boolean | undefined;
}

type CurrentFile = Pick<
  TextSource,
  'position' | 'hasTakenAll' | 'bytesRead' | 'unreadBytes' | 'take' | 'confirm' | 'close'
>;

interface SetParts {
  readonly ahead: ReadAhead;
  readonly keys: RenamedKeys<SetFile>;
  readonly current: CurrentFile;
  readonly place: SetPlace;
}

export class SetSource implements Source {
  readonly name: string;
  readonly isReplayable = true;
  readonly #options: SourceOptions;
  readonly #ahead: ReadAhead;
  readonly #keys: RenamedKeys<SetFile>;
  #files: readonly SetFile[];
  #place: SetPlace;
  /** of the files in front of the present one */
  #bytesBefore: number;
  #current: CurrentFile;
  /** The present file was the same one from its first to its last record: it may be removed. */
  #isConfirmed = false;
  /** As in `SetPosition`. */
  #isRead: boolean | undefined;
  #timer: Timer | null = null;
  readonly #newFiles: NewFiles;

  private constructor(
    options: SourceOptions,
    files: readonly SetFile[],
    { ahead, keys, current, place }: SetParts,
  ) {
    this.#ahead = ahead;
    this.#keys = keys;
    this.#newFiles = new NewFiles(options);
    this.name = options.plan.spec.sources[options.index].file;
    this.#options = options;
    this.#files = files;
    this.#current = current;
    this.#place = place;
    this.#isRead = (options.from as SetPosition | null)?.isRead;
    this.#bytesBefore = files
      .slice(0, place.file)
      .reduce((sum, { identity }) => sum + identity.size, 0);
  }

  /** @throws SOURCE_MISSING, SOURCE_UNREADABLE, SOURCE_CHANGED */
  static async open(options: SourceOptions, files: readonly SetFile[]): Promise<SetSource> {
    // a place without a file is the beginning, as somebody has it who reads the source again
    const from = options.from as Partial<SetPosition> | null;
    const parts = {
      ahead: new ReadAhead(options.plan.spec),
      keys: listedKeys<SetFile>(options),
      files,
    };
    if (from?.file !== undefined) {
      const { file, recordsBefore = 0 } = from;
      const current = await reopenFile(options, { ...parts, number: file });
      return new SetSource(options, files, { ...parts, current, place: { file, recordsBefore } });
    }
    const file = Math.max(0, nextUnseen(files, 0));
    const { current, passed } = await openFile(
      { ...options, from: null },
      { ...parts, number: file },
    );
    const place = { file, recordsBefore: -passed };
    return new SetSource(options, files, { ...parts, current, place });
  }

  get position(): SetPosition {
    const { identity, offset, crc } = this.#current.position;
    const isRead = this.#isRead;
    return { identity, offset, crc, ...this.#place, ...(isRead !== undefined && { isRead }) };
  }

  get bytesRead(): number {
    return this.#bytesBefore + this.#current.bytesRead;
  }

  async unreadBytes(): Promise<number> {
    const behind = this.#files.slice(this.#place.file + 1).filter(({ isSeen }) => isSeen !== true);
    const unread = await this.#current.unreadBytes();
    return behind.reduce((sum, { identity }) => sum + identity.size, unread);
  }

  async findEnd(): Promise<SourceEnd | null> {
    const [at, count] = [this.#newFiles.completeAt, this.#files.length];
    if (at === null) return null;
    return { at, isReached: (hasWaited) => hasWaited || this.#place.file >= count };
  }

  async take(first: number, most: number): Promise<SourceStep> {
    for (;;) {
      const step = await this.#current.take(first - this.#place.recordsBefore, most);
      if (step.kind === 'records') {
        this.#isConfirmed = false;
        if (this.#isFollowed) this.#isRead = await this.#current.hasTakenAll();
        return step;
      }
      await this.confirm();
      this.#isConfirmed = true;
      if (this.#isFollowed) this.#isRead = true;
      if (this.#next < 0 && !(await this.#findMore())) {
        if (!this.#isFollowed) return { kind: 'end' };
        this.#timer = this.#options.clock.timer(LOOK_MS, this.#options.arrived);
        return { kind: 'waiting' };
      }
      await this.#current.close();
      const [ahead, keys, files, number] = [this.#ahead, this.#keys, this.#files, this.#next];
      for (const { identity } of files.slice(this.#place.file, number)) {
        this.#bytesBefore += identity.size;
      }
      const next = await openFile({ ...this.#options, from: null }, { ahead, keys, files, number });
      this.#current = next.current;
      this.#isConfirmed = false;
      this.#isRead = this.#isFollowed ? false : undefined;
      this.#place = { file: number, recordsBefore: first - next.passed };
    }
  }

  async confirm(): Promise<void> {
    if (this.#isConfirmed) return;
    const file = this.#files[this.#place.file];
    await this.#current.confirm().catch((error: unknown) => moved(this.#options, file, error));
  }

  close(): Promise<void> {
    this.#timer?.cancel();
    return this.#current.close();
  }

  get #isFollowed(): boolean {
    const { plan, index, until } = this.#options;
    return plan.spec.sources[index].follow && until === null;
  }

  /** The number of the file behind the present one; -1 when there is none. */
  get #next(): number {
    const until = this.#options.until as SetPosition | null;
    const next = nextUnseen(this.#files, this.#place.file + 1);
    return next > (until?.file ?? next) ? -1 : next;
  }

  async #findMore(): Promise<boolean> {
    if (!this.#isFollowed) return false;
    this.#files = await this.#newFiles.addTo(this.#files);
    return this.#next >= 0;
  }
}

interface OpenedFile {
  readonly ahead: ReadAhead;
  readonly keys: RenamedKeys<SetFile>;
  readonly files: readonly SetFile[];
  readonly number: number;
}

/** The first file from number `from` on that no earlier run has read; -1 when there is none. */
function nextUnseen(files: readonly SetFile[], from: number): number {
  for (let number = from; number < files.length; number++) {
    if (files[number].isSeen !== true) return number;
  }
  return -1;
}

/** Opens the file of a stored position, or a stand-in if it was removed after it had been read. */
async function reopenFile(options: SourceOptions, file: OpenedFile): Promise<CurrentFile> {
  const position = options.from as SetPosition;
  try {
    return (await openFile(options, file)).current;
  } catch (error) {
    const isRemoved = isFault(error, 'FILE_MISSING') || isFault(error, 'SOURCE_MISSING');
    if (!isRemoved || !(position.isRead ?? hasOffsetAtSize(options, position))) throw error;
    if (position.isRead === undefined) {
      const { name } = file.files[file.number];
      if ((await readGapChoice(options.fs, options.plan)) !== 'skip')
        throw fault('SOURCE_REMOVED', { source: name }, error);
      await options.warn?.(gapNote(`${name} was removed, and may have had further records`));
    }
    return {
      position,
      hasTakenAll: async () => true,
      bytesRead: position.identity.size,
      unreadBytes: async () => 0,
      take: async () => ({ kind: 'end' }),
      confirm: async () => {},
      close: async () => {},
    };
  }
}

/**
 * All that a position without `isRead` can show. Its offset counts the text after the header, so this is false even at
 * the end of a file that is compressed or recoded, or that has a title or quoted column names. It is no proof either,
 * because a compressed file's offset may pass that size halfway.
 */
function hasOffsetAtSize({ plan, index }: SourceOptions, position: TextPosition): boolean {
  const { follow, skip, header, delimiter } = plan.spec.sources[index];
  const hasHeaderLine = skip === 1 && Array.isArray(header);
  const starts = hasHeaderLine ? ['\n', '\r\n'].map((end) => header.join(delimiter) + end) : [''];
  const otherBytes = position.identity.size - position.offset;
  return follow && starts.some((start) => Buffer.byteLength(start) === otherBytes);
}

/** `passed`: records that an earlier run has read. */
async function openFile(
  options: SourceOptions,
  { ahead, keys, files, number }: OpenedFile,
): Promise<{ readonly current: TextSource; readonly passed: number }> {
  const until = options.until as SetPosition | null;
  const { isSeen, seen, identity } = files[number];
  // where all is seen there is nothing new at all
  const end = isSeen === true ? { identity, offset: 0, crc: 0 } : until;
  const isEndHere = isSeen === true || until?.file === number;
  const current = await openListed(
    { ...options, until: isEndHere ? end : null },
    { ...files[number], checkKeys: (open) => keys.check(files[number], files, open) },
    () => ahead.take(files, number),
  );
  const isBegun = options.from !== null || isSeen === true || seen === undefined;
  return { current, passed: isBegun ? 0 : await current.pass(seen) };
}

async function openListed(
  options: SourceOptions,
  file: SetFile,
  read: () => Promise<SourceInput | null>,
): Promise<TextSource> {
  try {
    return await TextSource.open(options, { ...file, content: await read(), isAlone: true });
  } catch (error) {
    const found = await moved(options, file, error);
    const from = options.from === null ? null : { ...options.from, identity: found.identity };
    return TextSource.open({ ...options, from }, found);
  }
}

/** Where a file is that was rotated since it was listed; otherwise `error` stands. */
export async function moved(
  { plan }: Pick<SourceOptions, 'plan'>,
  file: SetFile,
  error: unknown,
): Promise<SetFile> {
  const location = fileLocation(plan.spec, file.name);
  const isGone = isFault(error, 'SOURCE_MISSING') || isFault(error, 'SOURCE_CHANGED');
  const found =
    isGone && location.kind === 'local' ? await findAgain(location.path, file.identity) : null;
  if (found === null) throw error;
  return { ...file, ...found };
}
