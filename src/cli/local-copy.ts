/**
 * `-o FILE` on a cluster: the job writes a HyDFS file, and the attached client keeps a local copy of it.
 *
 * C1  A local file is replaced only with --overwrite, or if it is the beginning of the HyDFS file that the job is about
 *     to continue or replace, as the copy of an earlier run is.
 * C2  Once anything else has changed the local file, it is left alone.
 * C3  The copy of a followed job grows while the job runs. Any other appears when it is complete.
 * C4  The command fails if the local file cannot be written.
 * C5  The copy gets the creation time of the HyDFS file. By that, `fs get` knows that it may replace it, so a script
 *     that fetches the results after the run still works.
 */
import { createHash } from 'node:crypto';
import { createReadStream } from 'node:fs';
import {
  access,
  appendFile,
  constants,
  realpath,
  rename,
  rm,
  stat,
  utimes,
} from 'node:fs/promises';
import { basename, dirname, join, resolve } from 'node:path';
import { buffer } from 'node:stream/consumers';
import type { Service } from '../api/index.ts';
import { fault, isFault, randomId, reasonOf, sleep, systemRandom } from '../core/index.ts';
import { type FileInfo, lengthOf } from '../hydfs/index.ts';
import {
  type JobSpec,
  parseLocation,
  sinkSpecs,
  validateFileName,
  withSinks,
} from '../job/index.ts';
import { visible } from './format/index.ts';
import { type Io, inform } from './io.ts';
import type { Flags } from './options.ts';

const LOOK_MS = 250;
const PIECE_BYTES = 8 * 1024 * 1024;

export interface CopyNames {
  /** The value of -o. */
  readonly to: string;
  /** The HyDFS file. */
  readonly name: string;
}

/** Null unless the client is to copy the results. */
export function copyNames({ name }: JobSpec, { to, detach }: Flags): CopyNames | null {
  if (to === undefined || detach || parseLocation(to).kind !== 'local') return null;
  return { to, name: validateFileName(to) === null ? to : `results/${name}/${basename(to)}` };
}

/** The untouched copy that the run of the job `spec` has left in `folder`, which a retry keeps up to date. */
export async function earlierCopy(
  service: Service,
  spec: JobSpec,
  folder: string,
): Promise<CopyNames | null> {
  for (const { file } of sinkSpecs(spec)) {
    if (parseLocation(file).kind !== 'local') continue;
    const stored = await service.stat(file).catch(unlessMissing);
    const isCopy = stored !== null && (await isLocalCopy(resolve(folder, file), stored.createdAt));
    if (isCopy) return { to: file, name: file };
  }
  return null;
}

/** `spec` with the HyDFS name in the place of the local path. */
export function withCopiedSink(spec: JobSpec, names: CopyNames | null): JobSpec {
  if (names === null || names.name === names.to) return spec;
  const sinks = sinkSpecs(spec);
  return withSinks(
    spec,
    sinks.map((sink) => (sink.file === names.to ? { ...sink, file: names.name } : sink)),
  );
}

export interface LocalCopyOptions extends CopyNames {
  readonly io: Io;
  /** The command that fetches the file. */
  readonly fetch: string;
}

export class LocalCopy {
  readonly #options: LocalCopyOptions;
  #path: string;
  /** The local file as it may be replaced (C2); null: there is none. */
  #stamp: string | null = null;
  /** How much of which HyDFS file the local file has. */
  #copied: Pick<FileInfo, 'createdAt' | 'length'> | null = null;
  #following: { readonly stop: AbortController; readonly ended: Promise<void> } | null = null;

  constructor(options: LocalCopyOptions) {
    this.#options = options;
    this.#path = resolve(options.io.cwd, options.to);
  }

  /** Decides, before the job is submitted, whether the local file may be written (C1). @throws see C4 */
  async prepare(service: Service, overwrite: boolean): Promise<void> {
    await this.#guarded(async () => {
      this.#stamp = await stampOf(this.#path);
      if (this.#stamp !== null) this.#path = await realpath(this.#path);
      await access(dirname(this.#path), constants.W_OK);
      if (this.#stamp === null) return;
      const found = await stat(this.#path);
      if (!found.isFile()) throw this.#unwritable('it is not a regular file');
      if (overwrite || (await this.#isEarlierCopy(service, found.size))) return;
      throw fault('DESTINATION_OCCUPIED', { destination: this.#path });
    });
  }

  /** Copies new results until `stop` (C3). */
  start(service: Service, broken: (error: unknown) => void): void {
    const stop = new AbortController();
    const follow = async (): Promise<void> => {
      while (!stop.signal.aborted) {
        await this.#guarded(() => this.#update(service));
        await sleep(this.#options.io.clock, LOOK_MS, stop.signal);
      }
    };
    this.#following = { stop, ended: follow().catch(broken) };
  }

  async stop(): Promise<void> {
    this.#following?.stop.abort();
    await this.#following?.ended;
  }

  /** Copies the rest if the results are complete or followed, and says where they are. */
  async finish(service: Service, isComplete: boolean): Promise<void> {
    const { io, name, to, fetch } = this.#options;
    await this.stop();
    if (isComplete || this.#following !== null) {
      await this.#guarded(async () => {
        let isCurrent = false;
        while (!isCurrent) isCurrent = await this.#update(service);
        const time = this.#copied && new Date(this.#copied.createdAt);
        if (time !== null) await this.#change(() => utimes(this.#path, time, time));
      });
    }
    const text =
      this.#copied === null
        ? `the results are written to the HyDFS file ${name}, but not to the local file ${to}; fetch them with \`${fetch}\``
        : `copied ${isComplete ? 'the results' : 'the results so far'} from the HyDFS file ${name} to the local file ${to}`;
    await inform(io, visible(text));
  }

  async #isEarlierCopy(service: Service, size: number): Promise<boolean> {
    const { name } = this.#options;
    if (size > ((await lengthOf(service, name)) ?? 0)) return false;
    if (size === 0) return true;
    return (await sha(service.read(name, 0, size))) === (await sha(createReadStream(this.#path)));
  }

  /** False if the HyDFS file was replaced while it was being read. */
  async #update(service: Service): Promise<boolean> {
    const now = await service.stat(this.#options.name).catch(unlessMissing);
    if (now === null) return true;
    const before = this.#copied;
    if (before?.createdAt === now.createdAt && before.length <= now.length) {
      return this.#transfer(service, now, before.length, async (bytes, length) => {
        await this.#change(() => appendFile(this.#path, bytes));
        this.#copied = { ...now, length };
      });
    }
    const draft = join(dirname(this.#path), `.rainstorm-${randomId(systemRandom)}`);
    try {
      const mode = this.#stamp === null ? 0o666 : (await stat(this.#path)).mode;
      await appendFile(draft, '', { mode });
      if (!(await this.#transfer(service, now, 0, (bytes) => appendFile(draft, bytes))))
        return false;
      await this.#change(() => rename(draft, this.#path));
      this.#copied = now;
      return true;
    } finally {
      await rm(draft, { force: true });
    }
  }

  /** Passes on only bytes that are known to be of `file`, not of a file that has replaced it. */
  async #transfer(
    service: Service,
    file: FileInfo,
    start: number,
    take: (bytes: Uint8Array, end: number) => Promise<void>,
  ): Promise<boolean> {
    for (let from = start; from < file.length; from += PIECE_BYTES) {
      const end = Math.min(from + PIECE_BYTES, file.length);
      const bytes = await buffer(service.read(file.name, from, end)).catch(unlessMissing);
      const after = await service.stat(file.name).catch(unlessMissing);
      if (bytes === null || after?.createdAt !== file.createdAt) return false;
      await take(bytes, end);
    }
    return true;
  }

  /** Changes the local file, unless something else has (C2). */
  async #change(work: () => Promise<void>): Promise<void> {
    if ((await stampOf(this.#path)) !== this.#stamp) {
      throw this.#unwritable('another program has changed it');
    }
    await work();
    this.#stamp = await stampOf(this.#path);
  }

  #unwritable(reason: string, cause?: unknown): Error {
    return fault('DESTINATION_UNWRITABLE', { destination: this.#path, reason }, cause);
  }

  /** @throws DESTINATION_UNWRITABLE for an error of the local file system (C4) */
  async #guarded(work: () => Promise<unknown>): Promise<void> {
    await work().catch((error: unknown) => {
      throw isFault(error) ? error : this.#unwritable(reasonOf(error), error);
    });
  }
}

/** Whether `path` is a run's untouched copy of the HyDFS file that was created at `createdAt` (C5). */
export async function isLocalCopy(path: string, createdAt: number): Promise<boolean> {
  const found = await stat(path).catch(() => null); // reported when it is written
  return found !== null && Math.round(found.mtimeMs) === createdAt;
}

async function stampOf(path: string): Promise<string | null> {
  try {
    const { ino, size, mtimeMs } = await stat(path);
    return `${ino} ${size} ${mtimeMs}`;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return null;
    throw error;
  }
}

function unlessMissing(error: unknown): null {
  if (isFault(error, 'FILE_MISSING')) return null;
  throw error;
}

async function sha(pieces: AsyncIterable<Uint8Array>): Promise<string> {
  const hash = createHash('sha256');
  for await (const piece of pieces) hash.update(piece);
  return hash.digest('hex');
}
