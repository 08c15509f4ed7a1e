/**
 * The files of a data directory as a guest sees them, whichever process owns it.
 *
 * G1  An operation that the exit of an owner interrupts is repeated with the next one, and takes effect once.
 * G2  A writer reopens at its own epoch and resends its unacknowledged appends in order. HyDFS drops those
 *     that it has, and fences the writer if a newer attempt has opened the file meanwhile.
 * G3  A reader continues after the last byte or entry that it has returned.
 */
import { isFault, randomId, systemRandom } from '../../core/index.ts';
import {
  type AppendData,
  type FileSystem,
  type FileWriter,
  givenPieces,
  type WriterEntry,
  type WriterOptions,
} from '../../hydfs/index.ts';

/** The successive owners of a data directory. */
export interface Owners<T> {
  /** The current owner; waits while there is none. */
  current(): Promise<T & { readonly isLost: boolean }>;
}

type FileOwners = Owners<{ readonly fs: FileSystem }>;

/** Runs `work` with the current owner, and again with the next one if that owner exits first. */
export async function withOwner<T, R>(
  owners: Owners<T>,
  work: (owner: T & { readonly isLost: boolean }, isRepeat: boolean) => Promise<R>,
): Promise<R> {
  for (let isRepeat = false; ; isRepeat = true) {
    const owner = await owners.current();
    try {
      return await work(owner, isRepeat);
    } catch (error) {
      if (!owner.isLost) throw error;
    }
  }
}

/** As `withOwner`, for items. They end when `signal` aborts. */
export async function* itemsOfOwner<T, R>(
  owners: Owners<T>,
  signal: AbortSignal | undefined,
  items: (owner: T) => AsyncIterable<R>,
): AsyncGenerator<R> {
  while (!signal?.aborted) {
    const owner = await owners.current();
    try {
      for await (const item of items(owner)) {
        if (signal?.aborted) return;
        yield item;
      }
      return;
    } catch (error) {
      if (!owner.isLost && !signal?.aborted) throw error;
    }
  }
}

export function guestFiles(owners: FileOwners): FileSystem {
  const stat: FileSystem['stat'] = (name) => withOwner(owners, ({ fs }) => fs.stat(name));
  return {
    stat,
    create: (name, token = randomId(systemRandom)) =>
      withOwner(owners, ({ fs }) => fs.create(name, token)),
    list: (prefix) => withOwner(owners, ({ fs }) => fs.list(prefix)),
    statAll: (prefix) => withOwner(owners, ({ fs }) => fs.statAll(prefix)),
    trim: (name, before) => withOwner(owners, ({ fs }) => fs.trim(name, before)),
    remove: (name, replacer) =>
      withOwner(owners, ({ fs }, isRepeat) =>
        fs.remove(name, replacer).catch((error: unknown) => {
          if (!isRepeat || !isFault(error, 'FILE_MISSING')) throw error;
        }),
      ),
    append: (name, data) => appendOnce(owners, name, data),
    openWriter: (name, writer, epoch, options = {}) =>
      GuestWriter.open(owners, { name, writer, epoch }, options),
    async *read(name, range = {}) {
      const info = range.from === undefined || range.to === undefined ? await stat(name) : null;
      const rest = { from: info?.trimmedTo ?? 0, to: info?.length ?? 0 };
      rest.from = range.from ?? rest.from;
      rest.to = range.to ?? rest.to;
      const read = ({ fs }: { fs: FileSystem }) => fs.read(name, { ...range, ...rest });
      for await (const piece of itemsOfOwner(owners, range.signal, read)) {
        rest.from += piece.length;
        yield piece;
      }
    },
    async *tail(name, { from: first, signal }) {
      let from = first ?? (await stat(name)).trimmedTo;
      const tail = ({ fs }: { fs: FileSystem }) => fs.tail(name, { from, signal });
      for await (const piece of itemsOfOwner(owners, signal, tail)) {
        from += piece.length;
        yield piece;
      }
    },
    async *entries(name, options = {}) {
      let last = -1;
      const entries = ({ fs }: { fs: FileSystem }) => fs.entries(name, options);
      for await (const entry of itemsOfOwner(owners, options.signal, entries)) {
        if (entry.index <= last) continue;
        last = entry.index;
        yield entry;
      }
    },
    close: async () => undefined,
  };
}

/** An append without a writer has no sequence number, so a repeat first looks for its bytes (G1). */
async function appendOnce(
  owners: FileOwners,
  name: string,
  data: AppendData,
): Promise<{ readonly length: number }> {
  const bytes = Buffer.concat(givenPieces(data));
  const { length: fromOffset } = await withOwner(owners, ({ fs }) => fs.stat(name));
  return withOwner(owners, async ({ fs }, isRepeat) => {
    for await (const entry of isRepeat ? fs.entries(name, { fromOffset }) : []) {
      const isOwn = entry.offset >= fromOffset && bytes.equals(entry.data);
      if (isOwn) return { length: entry.offset + bytes.length };
    }
    return fs.append(name, [bytes]);
  });
}

interface WriterName {
  readonly name: string;
  readonly writer: string;
  readonly epoch: number;
}

interface Opened {
  readonly owner: { readonly isLost: boolean };
  readonly writer: FileWriter;
}

type Append = PromiseWithResolvers<void> & { readonly entry: WriterEntry };

type WriterState =
  | ({ readonly kind: 'open' } & Opened)
  | { readonly kind: 'reopening' }
  | { readonly kind: 'failed'; readonly error: unknown };

/** A writer that moves to the next owner with its unacknowledged appends (G2). */
class GuestWriter implements FileWriter {
  readonly name: string;
  readonly position: FileWriter['position'];
  readonly #reopen: () => Promise<Opened>;
  /** In the order of the calls. */
  readonly #unacknowledged = new Set<Append>();
  #state: WriterState;

  static async open(
    owners: FileOwners,
    { name, writer, epoch }: WriterName,
    options: WriterOptions,
  ): Promise<FileWriter> {
    const open = (how: WriterOptions): Promise<Opened> =>
      withOwner(owners, async (owner) => ({
        owner,
        writer: await owner.fs.openWriter(name, writer, epoch, how),
      }));
    return new GuestWriter(await open(options), () => open({ ...options, create: false }));
  }

  private constructor(opened: Opened, reopen: () => Promise<Opened>) {
    this.name = opened.writer.name;
    this.position = opened.writer.position;
    this.#state = { kind: 'open', ...opened };
    this.#reopen = reopen;
  }

  append(entry: WriterEntry): Promise<void> {
    const append = { ...Promise.withResolvers<void>(), entry };
    this.#unacknowledged.add(append);
    this.#send(append);
    return append.promise;
  }

  #send(append: Append): void {
    const state = this.#state;
    if (state.kind === 'reopening') return;
    const sent =
      state.kind === 'open' ? state.writer.append(append.entry) : Promise.reject(state.error);
    sent.then(
      () => {
        this.#unacknowledged.delete(append);
        append.resolve();
      },
      (error: unknown) => {
        if (state.kind === 'open' && state.owner.isLost) {
          if (this.#state === state) void this.#move();
          return;
        }
        this.#unacknowledged.delete(append);
        append.reject(error);
      },
    );
  }

  async #move(): Promise<void> {
    this.#state = { kind: 'reopening' };
    try {
      this.#state = { kind: 'open', ...(await this.#reopen()) };
    } catch (error) {
      this.#state = { kind: 'failed', error };
    }
    for (const append of this.#unacknowledged) this.#send(append);
  }
}
