/**
 * A file's state and its response to each request: the pure core of HyDFS.
 *
 * The same rules decide a new request and validate a logged one at replay, so replaying a log
 * reproduces the state of the replica that wrote it. There is no I/O and no clock. Only `apply`
 * mutates the state.
 *
 * F1 A writer's appends have sequence numbers 1, 2, 3, ...; each takes effect once. A number at or
 *    below the last is a duplicate, and one beyond the next is a gap.
 * F2 Opening a writer with an epoch is itself an entry. From then on, requests with a lower epoch
 *    are fenced, whatever their sender or arrival time. Epochs never decrease.
 * F3 An append requires an epoch that was opened.
 * F4 Anonymous appends (writer '') have no sequence number and are never deduplicated; only
 *    command-line users make them.
 * F5 A writer's state is kept for the life of the file: deduplication does not expire.
 * F6 A file keeps its creation token for life, so any replica can distinguish a retry of that
 *    creation from another creation.
 */
import { assert } from '../core/index.ts';

export const ANONYMOUS = '';

export interface WriterState {
  readonly id: number;
  readonly name: string;
  epoch: number;
  /** The sequence number of its last append, 0 before the first. */
  seq: number;
  /** The metadata of its last append; opaque here. */
  meta: Uint8Array;
  /** The log index of its last entry; -1 when that precedes the replayed entries. */
  lastIndex: number;
}

export interface FileState {
  readonly name: string;
  readonly createdAt: number;
  /** The creation token; empty if there was none. */
  creation: string;
  /** Logical data bytes. */
  length: number;
  readonly writers: Map<string, WriterState>;
  /** The same writers by `id`. */
  readonly byId: WriterState[];
}

export type FileRequest =
  | { readonly kind: 'create'; readonly token: string }
  | { readonly kind: 'open'; readonly writer: string; readonly epoch: number }
  | AppendRequest;

export interface AppendRequest {
  readonly kind: 'append';
  readonly writer: string;
  readonly epoch: number;
  readonly seq: number;
  readonly bytes: number;
  readonly meta: Uint8Array;
}

/** `logged`: the request is to be appended and applied; all others have no effect. */
export type Outcome =
  | { readonly kind: 'logged' }
  | { readonly kind: 'repeat'; readonly index: number }
  | { readonly kind: 'fenced'; readonly newest: number }
  | { readonly kind: 'gap'; readonly expected: number }
  | { readonly kind: 'not-open'; readonly newest: number };

export interface FileCore {
  /** Decides the outcome of `request` without changing the state. */
  decide(state: FileState, request: FileRequest): Outcome;
  /** Applies a request whose outcome was `logged`, as entry `index`. */
  apply(state: FileState, request: FileRequest, index: number): void;
}

const LOGGED: Outcome = { kind: 'logged' };
const NO_META = new Uint8Array(0);

/** Deduplication and fencing of writers (F1 to F6). */
export const fileCore: FileCore = {
  decide(state, request) {
    if (request.kind === 'create') return LOGGED;
    assert(request.kind === 'append' || request.writer !== ANONYMOUS, 'F4: nobody opens it');
    if (request.writer === ANONYMOUS) return LOGGED;
    const writer = state.writers.get(request.writer);
    if (request.kind === 'open') return decideOpen(writer, request.epoch);
    return writer === undefined
      ? { kind: 'not-open', newest: 0 }
      : decideAppend(writer, request.epoch, request.seq);
  },

  apply(state, request, index) {
    if (request.kind === 'create') {
      state.creation = request.token;
      return;
    }
    if (request.kind === 'append') state.length += request.bytes;
    if (request.writer === ANONYMOUS) return;
    const writer = state.writers.get(request.writer) ?? addWriter(state, request.writer);
    writer.lastIndex = index;
    writer.epoch = request.epoch;
    if (request.kind === 'open') return;
    writer.seq = request.seq;
    writer.meta = request.meta;
  },
};

/** The state of a file without entries. */
export function emptyFile(name: string, createdAt: number): FileState {
  return { name, createdAt, creation: '', length: 0, writers: new Map(), byId: [] };
}

/** Adds a writer; its `id` is its index in order of first open. */
export function addWriter(state: FileState, name: string): WriterState {
  assert(!state.writers.has(name), 'a writer has one row');
  const id = state.byId.length;
  const writer = { id, name, epoch: 0, seq: 0, meta: NO_META, lastIndex: -1 };
  state.writers.set(name, writer);
  state.byId.push(writer);
  return writer;
}

function decideOpen(writer: WriterState | undefined, epoch: number): Outcome {
  if (writer === undefined || epoch > writer.epoch) return LOGGED;
  return epoch === writer.epoch
    ? { kind: 'repeat', index: writer.lastIndex }
    : { kind: 'fenced', newest: writer.epoch };
}

function decideAppend(writer: WriterState, epoch: number, seq: number): Outcome {
  if (epoch < writer.epoch) return { kind: 'fenced', newest: writer.epoch };
  if (epoch > writer.epoch) return { kind: 'not-open', newest: writer.epoch };
  if (seq <= writer.seq) return { kind: 'repeat', index: writer.lastIndex };
  return seq === writer.seq + 1 ? LOGGED : { kind: 'gap', expected: writer.seq + 1 };
}
