/**
 * A local log that is followed. What it holds now may be gone when an attempt comes back, so the task logs
 * the records themselves (`isReplayable`).
 */
import type { SourceSpec } from '../../job/index.ts';
import { sourceFormat } from '../../kernels/index.ts';
import type { Source, SourceOptions, SourceStep } from '../source.ts';
import { FileWatch } from './file-watch.ts';
import { FollowedLog, type FollowedLogOptions } from './followed-log.ts';
import { ContentReplaced } from './growing-file.ts';
import { openLocalInput } from './local-input.ts';
import { isAbsent, type LogNeighbours, logFileAt } from './log-folder.ts';
import { type GenerationPlace, LogGeneration, type LogRecords } from './log-generation.ts';

/** `SourcePosition` of this connector: that of a file that is read, while the log was never rotated. */
export interface FollowedPosition extends GenerationPlace {
  /** rotated files that may still get lines, oldest first */
  readonly former?: readonly GenerationPlace[];
  readonly bytesBefore?: number;
}

/** What is different for one of several logs that are followed as one source. */
export interface LogOfMany {
  /** its number in tuple ids */
  readonly number: number;
  readonly neighbours: LogNeighbours;
  /** text that is read at a time, when that is less than usual */
  readonly readBytes?: number | undefined;
}

export class FollowedSource implements Source {
  readonly name: string;
  readonly isReplayable = false;
  readonly #log: FollowedLog;
  readonly #watch: FileWatch;
  readonly #polls: boolean;
  readonly #hasEnded: boolean;
  readonly #arrived: () => void;
  /** The log may have changed since it was read to its end. */
  #isDirty = true;
  #isWaiting = false;

  private constructor(
    log: FollowedLog,
    { clock, arrived, until }: SourceOptions,
    { path, isAlone }: { readonly path: string; readonly isAlone: boolean },
  ) {
    this.name = path;
    this.#log = log;
    this.#hasEnded = until !== null; // all records in front of that place are in the log of the task
    this.#arrived = arrived;
    this.#polls = isAlone;
    this.#watch = new FileWatch(clock, () => this.look(), isAlone);
  }

  /** @throws SOURCE_MISSING, SOURCE_UNREADABLE */
  static async open(
    path: string,
    options: SourceOptions,
    ofMany: LogOfMany | null = null,
  ): Promise<FollowedSource> {
    const { clock, log } = options;
    const about: FollowedLogOptions = {
      path,
      records: recordsOf(options, ofMany),
      neighbours: ofMany?.neighbours,
      clock,
      log,
    };
    const place = { path, isAlone: ofMany === null };
    const began = ofMany === null ? options.plan.spec.sources[options.index].began : undefined;
    const from = (options.from as FollowedPosition | null) ?? (await placeBefore(path, began));
    if (from === null) {
      await (await openLocalInput(path)).close(); // says what is wrong with the path
      return new FollowedSource(await FollowedLog.begin(about), options, place);
    }
    const { former = [], bytesBefore = 0, ...last } = from;
    const at = { files: [...former, last], bytesBefore };
    return new FollowedSource(await FollowedLog.resume(about, at), options, place);
  }

  /**
   * Whether the file at `path` begins with what was read of a log; null when it is gone or changes in this moment.
   */
  static async hasRead(
    path: string,
    options: SourceOptions,
    { former = [], ...last }: FollowedPosition,
  ): Promise<boolean | null> {
    const about = { path, records: recordsOf(options, null), isRotated: true };
    try {
      for (const place of [...former, last]) {
        const file = place.offset === 0 ? null : await LogGeneration.openAt(about, place);
        await file?.close();
        if (file !== null) return true;
      }
      return false;
    } catch (error) {
      if (isAbsent(error) || error instanceof ContentReplaced) return null;
      throw error;
    }
  }

  get position(): FollowedPosition {
    const { files, bytesBefore } = this.#log.place;
    const former = files.slice(0, -1);
    return {
      ...files[files.length - 1],
      ...(former.length === 0 ? {} : { former }),
      ...(bytesBefore === 0 ? {} : { bytesBefore }),
    };
  }

  get bytesRead(): number {
    return this.#log.bytesRead;
  }

  unreadBytes(): Promise<number> {
    return this.#log.unreadBytes();
  }

  /** All that the log had was taken, and no rotated file of it may get more. */
  get isReadToEnd(): boolean {
    return this.#log.isReadToEnd;
  }

  /** The log may have more. */
  look(): void {
    this.#isDirty = true;
    if (!this.#isWaiting) return;
    this.#isWaiting = false;
    this.#arrived();
  }

  async take(first: number, most: number): Promise<SourceStep> {
    if (this.#hasEnded) return { kind: 'end' };
    while (this.#isDirty) {
      this.#isDirty = false;
      const cut = await this.#log.take(first, most);
      this.#watch.follow(this.name, this.#log.growing);
      if (cut === null) continue;
      // Without polling, nothing would report that the file that was just read had been rotated before.
      if (!this.#log.isReadToEnd || !this.#polls) this.#isDirty = true;
      const { count, blocks, missing, text } = cut;
      return { kind: 'records', count, bytes: text.length, blocks, missing };
    }
    this.#isWaiting = true;
    return { kind: 'waiting' };
  }

  /** What was given is in the log of the task: the files may change. */
  async confirm(): Promise<void> {}

  async close(): Promise<void> {
    this.#watch.close();
    await this.#log.close();
  }
}

/** The beginning of the file that a log had when its job was accepted; null where it has that one still. */
async function placeBefore(
  path: string,
  began: SourceSpec['began'],
): Promise<FollowedPosition | null> {
  const live = began === undefined ? null : await logFileAt(path);
  if (began === undefined || (live?.inode === began.inode && live.size >= began.size)) return null;
  // files count that were changed behind this time
  const identity = { ...began, size: 0, modifiedMs: began.modifiedMs - 1 };
  return { identity, offset: 0, crc: 0 };
}

export function recordsOf(
  { plan, index, kernels, routes }: Pick<SourceOptions, 'plan' | 'index' | 'kernels' | 'routes'>,
  ofMany: LogOfMany | null,
): LogRecords {
  const { sources } = plan.spec;
  const formatOf = (source: SourceSpec) => sourceFormat(plan.spec, index, source);
  const fileNumber = ofMany?.number;
  const readBytes = ofMany?.readBytes;
  return {
    source: sources[index],
    formatOf,
    sourceIndex: index,
    fileNumber,
    readBytes,
    kernels,
    routes,
  };
}
