/**
 * The requests between local runs that share a data directory (`guests/README.md`).
 *
 * One process, the *owner*, holds the directory and leads all of its jobs. Each further process is a
 * *guest*: it runs the tasks of its own job, and reaches the leader and the stored files through the
 * owner. Each interface here has a table below, which gives the wire name and the arguments of each
 * method.
 */
import * as z from 'zod';
import type { FileInfo, WriterPosition } from '../hydfs/index.ts';
import type { JobSpec } from '../job/index.ts';
import type { Bulk } from '../transport/index.ts';
import { type FigureService, figureRequests } from './figures.ts';
import { jobSpec, type SubmitRequest, type Submitted, submitRequest } from './jobs.ts';
import { answer, answerTo, items, list, type Requests, write } from './request.ts';
import { type TaskHost, taskHostRequests } from './task-logs.ts';

export interface GuestFacts {
  /** A random id, which the guest keeps when another process becomes the owner. */
  readonly id: string;
  /** The name of its job. */
  readonly name: string;
  /** The variables that the owner needs to check the job. */
  readonly environment: Readonly<Record<string, string>>;
}

/** What a guest asks about its job. */
export interface GuestHost {
  /** The first request on a connection. The owner adopts the tasks that the guest is running. */
  join(guest: GuestFacts): Promise<void>;
  /** The id of the job that `submit` would resume, or null if it would start a new one. */
  unfinished(spec: JobSpec): Promise<string | null>;
  /** Installs the job's Python packages. Only the owner installs, so no two installations collide. */
  install(spec: JobSpec): Promise<void>;
  /** Starts or resumes a job whose tasks run in the guest. */
  submit(request: SubmitRequest): Promise<Submitted>;
}

/** The parts of `FileSystem` that `FileService` lacks. */
export interface GuestFileService {
  create(name: string, token?: string): Promise<FileInfo>;
  list(prefix: string): Promise<readonly string[]>;
  /** Removes a file on behalf of a writer that will write it again (see `FileSystem.remove`). */
  replace(name: string, writer: string, epoch: number): Promise<void>;
  trim(name: string, beforeOffset: number): Promise<void>;
  /** Streams the entries of a file. An entry takes one or more items, whose value is an `EntryHead`. */
  entries(name: string, fromOffset?: number, signal?: AbortSignal): AsyncIterable<Bulk>;
  openWriter(
    name: string,
    writer: string,
    epoch: number,
    options: { readonly create?: boolean | undefined; readonly creation?: string | undefined },
  ): Promise<WriterPosition>;
  /** Sends the beginning of the next `write` or `append`, which would not fit into one message. */
  stage(parts: readonly Uint8Array[]): Promise<void>;
  write(
    name: string,
    writer: string,
    epoch: number,
    seq: number,
    meta: Uint8Array,
    parts: readonly Uint8Array[],
  ): Promise<void>;
  append(name: string, parts: readonly Uint8Array[]): Promise<{ readonly length: number }>;
}

/** What the owner asks a guest. */
export interface GuestTasks
  extends FigureService,
    Pick<TaskHost, 'kill' | 'hotKeys' | 'samples' | 'queryFigures'> {
  /** Passes a request to a Python file (`inspectStream`); the command, request and answer are JSON. */
  inspect(command: string, request: string, data: readonly Uint8Array[]): Promise<Bulk>;
}

const text = z.string().max(1024);
const count = z.int().nonnegative();
const name = ['name', text] as const;
const writer = [name, ['writer', text], ['epoch', count]] as const;
const writerOptions = z.strictObject({ create: z.boolean().optional(), creation: text.optional() });
const facts = z.strictObject({
  id: z.string().regex(/^[0-9a-f]{8}$/),
  name: text,
  environment: z.record(z.string(), z.string()),
});

export const guestRequests = {
  join: answerTo('run.join', facts),
  unfinished: answer('run.unfinished', ['spec', jobSpec]),
  install: answer('run.install', ['spec', jobSpec]),
  submit: answerTo('run.submit', submitRequest),
} satisfies Requests<GuestHost>;

export const guestFileRequests = {
  create: answer('run.create', name, ['token', text.optional()]),
  list: list('run.list', ['prefix', text]),
  replace: answer('run.replace', ...writer),
  trim: answer('run.trim', name, ['before', count]),
  entries: items('run.entries', name, ['from', count.optional()]),
  openWriter: answer('run.open-writer', ...writer, ['options', writerOptions]),
  stage: write('run.stage'),
  write: write('run.write', ...writer, ['seq', count], ['meta', z.instanceof(Uint8Array)]),
  append: write('run.append', name),
} satisfies Requests<GuestFileService>;

export const guestTaskRequests = {
  ...figureRequests,
  kill: taskHostRequests.kill,
  hotKeys: taskHostRequests.hotKeys,
  samples: taskHostRequests.samples,
  queryFigures: taskHostRequests.queryFigures,
  inspect: write('run.inspect', ['command', z.string()], ['request', z.string()]),
} satisfies Requests<GuestTasks>;
