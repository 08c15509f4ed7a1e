/**
 * What a run asks of another run that owns their data directory, beside what any command may ask.
 *
 * The job of the guest runs in the owner's process. The guest stores its input and writes its results, as
 * an owner does for its own job.
 */
import { z } from 'zod';
import type { FileInfo, WriterPosition } from '../../hydfs/index.ts';
import type { JobSpec } from '../../job/index.ts';
import { jobSpec, type SubmitRequest, type Submitted, submitRequest } from './jobs.ts';
import { answer, itemsTo, type Requests, write } from './request.ts';

export interface GuestRequest extends SubmitRequest {
  /** what the operators of the job may see of the guest's environment */
  readonly environment: Readonly<Record<string, string>>;
}

export interface GuestHost {
  /** As `JobManager.unfinished`. */
  unfinished(spec: JobSpec): Promise<string | null>;
  /** As `OperatorCommands.readsStdin`, in the environment of the guest. */
  readsStdin(spec: JobSpec, environment: GuestRequest['environment']): Promise<boolean>;
  /**
   * As `submit`, whose answer is the only item. The job belongs to whoever reads the items: it is suspended
   * when that process has exited or reads no further.
   */
  submitGuest(request: GuestRequest, signal?: AbortSignal): AsyncIterable<Submitted>;
  /** As `FileSystem.create`. */
  createFile(name: string, token?: string): Promise<FileInfo>;
  /** As `FileSystem.remove` with a replacer. */
  replaceFile(name: string, writer: string, epoch: number): Promise<void>;
  /** As `FileSystem.openWriter`; what the writer appends is sent by `write`. */
  openWriter(
    name: string,
    writer: string,
    epoch: number,
    options: WriterRequest,
  ): Promise<WriterPosition>;
  write(
    name: string,
    writer: string,
    epoch: number,
    seq: number,
    meta: Uint8Array,
    parts: readonly Uint8Array[],
  ): Promise<void>;
}

export interface WriterRequest {
  readonly create?: boolean | undefined;
  readonly creation?: string | undefined;
}

const text = z.string().max(1024);
const environment = z.record(z.string(), z.string());
const count = z.int().nonnegative();
const writerParams = [
  ['name', text],
  ['writer', text],
  ['epoch', count],
] as const;
const writerRequest = z.strictObject({ create: z.boolean().optional(), creation: text.optional() });

export const guestRequests = {
  unfinished: answer('guest.unfinished', ['spec', jobSpec]),
  readsStdin: answer('guest.reads-stdin', ['spec', jobSpec], ['environment', environment]),
  submitGuest: itemsTo('guest.submit', submitRequest.extend({ environment })),
  createFile: answer('guest.create-file', ['name', text], ['token', text.optional()]),
  replaceFile: answer('guest.replace-file', ...writerParams),
  openWriter: answer('guest.open-writer', ...writerParams, ['options', writerRequest]),
  write: write('guest.write', ...writerParams, ['seq', count], ['meta', z.instanceof(Uint8Array)]),
} satisfies Requests<GuestHost>;
