/**
 * The process of a source or sink that is written in Python: a plug-in, or a function of the job's
 * file. It turns the exceptions of that code into the errors of a connector.
 */
import * as z from 'zod';
import { type Fault, present, sleep, type Warning, warning } from '../../core/index.ts';
import { ProcessEnded, type PythonChannel } from '../../operator/index.ts';
import type { ConnectorContext } from '../connector.ts';
import {
  failed,
  fenced,
  invalid,
  tableFailed,
  temporary,
  unavailable,
} from '../external/errors.ts';

const answer = z.object({
  kind: z.string(),
  warnings: z.array(z.string()),
  gaps: z.array(z.string()).default([]),
});

const raised = z.object({
  class: z.enum(['unavailable', 'temporary', 'invalid', 'fenced', 'failed', 'bug']),
  reason: z.string(),
  trace: z.string().default(''),
  newest: z.number().nullish(),
  /** In seconds. */
  retryAfter: z.number().nullish(),
  /** The URL of the only table that it concerns. */
  table: z.string().nullish(),
});

export type ProcessContext = Pick<
  ConnectorContext<unknown, unknown>,
  'url' | 'id' | 'clock' | 'signal'
>;

export interface ProcessOptions {
  /** Members of every request. */
  readonly common?: object;
  readonly epoch?: number;
  /** What its warnings are about, if that is more than its URL. */
  readonly subject?: string;
  warn(message: Warning): Promise<void> | void;
  /** Receives what a running source has skipped. */
  reportGap?(message: string): Promise<void> | void;
}

export class PythonProcess {
  readonly url: string;
  readonly #context: ProcessContext;
  readonly #process: PythonChannel;
  readonly #options: ProcessOptions;

  constructor(context: ProcessContext, process: PythonChannel, options: ProcessOptions) {
    const { url, signal } = context;
    this.url = url;
    this.#context = context;
    this.#process = process;
    this.#options = options;
    if (signal.aborted) void process.kill();
    signal.addEventListener('abort', () => void process.kill(), { once: true });
  }

  /** One call at a time. @throws CONNECTOR_UNAVAILABLE, CONNECTOR_FAILED, CONNECTOR_INVALID, FENCED */
  async call(head: object, data?: Buffer): Promise<{ head: unknown; data: Buffer }> {
    const request = { ...this.#options.common, url: this.url, ...head };
    const frame = await this.#process.request(request, data).catch(this.#classify);
    const { kind, warnings, gaps } = answer.parse(frame.head);
    const url = this.#options.subject ?? this.url;
    for (const message of warnings)
      await this.#options.warn(warning('CONNECTOR_WARNS', { url, message }));
    for (const gap of gaps) await this.#options.reportGap?.(`${url}: ${gap}`);
    if (kind === 'raised') throw this.#faultOf(raised.parse(frame.head));
    return frame;
  }

  /** Runs calls that send about `bytes`, once a process that is shared has room for them. */
  inTurn<T>(bytes: number, calls: () => Promise<T>): Promise<T> {
    return this.#process.inTurn(bytes, calls).catch(this.#classify);
  }

  callInTurn(head: object): Promise<{ head: unknown; data: Buffer }> {
    return this.inTurn(0, () => this.call(head));
  }

  /** Another sink on the same channel, whose errors and warnings name its own URL. */
  beside(context: ProcessContext, options: ProcessOptions): PythonProcess {
    return new PythonProcess(context, this.#process, options);
  }

  /** Sends a frame that gets no answer. */
  send(head: object): void {
    this.#process.send(head);
  }

  /**
   * Gives the source or sink `graceMs` for its last calls, and then ends its channel.
   * @returns what has gone wrong with those calls; null if nothing has
   */
  async close(graceMs: number): Promise<string | null> {
    const process = this.#process;
    const over = new AbortController();
    process.send({ kind: 'close' });
    const late = sleep(this.#context.clock, graceMs, over.signal).then(
      () => null,
      () => null, // the process has ended first
    );
    const ended = await Promise.race([process.ended, late]);
    over.abort();
    await process.kill();
    if (ended === null) return `it has not returned within ${graceMs / 1000} s`;
    return ended.code === 0 ? null : `${ended.message}\n${process.trace()}`.trimEnd();
  }

  readonly #classify = (error: unknown): never => {
    if (!(error instanceof ProcessEnded)) throw error;
    if (error.hadLoaded) throw temporary(this, error.message, { cause: error });
    throw failed(this, error.message, error);
  };

  #faultOf(error: z.output<typeof raised>): Fault {
    const { class: kind, reason, trace, newest, table } = error;
    const named = { url: table ?? this.url };
    if (kind === 'unavailable')
      return unavailable(named, reason, undefined, 1000 * (error.retryAfter ?? 0));
    if (kind === 'temporary') return temporary(named, reason);
    if (kind === 'invalid') return invalid(named, reason);
    if (kind === 'failed') return table ? tableFailed(named, reason) : failed(named, reason);
    if (kind === 'fenced') {
      const { epoch = 0 } = this.#options;
      return fenced(this.#context, { epoch, newest: present(newest, 'Fenced has an epoch') });
    }
    return failed(named, `it raised ${reason}; fix it, and run the job again to resume\n${trace}`);
  }
}
