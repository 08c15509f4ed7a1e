/**
 * Wraps a connector's `RangeReader` for a task. It connects on first use and after each error, and makes one call at a
 * time. A failed `read` is left to the source task. A `reread` has no such alternative, so it follows the failure policy.
 */
import { present, processEnvironment } from '../../core/index.ts';
import { type Connection, connect, Outage } from '../external/outage.ts';
import type { FetchedRange, RangeReader, RangeReaderOptions } from '../ranges.ts';
import type { SourceOptions } from '../source.ts';
import { type BoundSource, boundSource, type ConnectorHost } from './endpoints.ts';

export type ExternalRangesOptions = RangeReaderOptions &
  Pick<SourceOptions, 'clock' | 'log' | 'env' | 'waitsFor'>;

export class ExternalRanges implements RangeReader {
  readonly #task: ExternalRangesOptions;
  readonly #bound: BoundSource;
  readonly #host: ConnectorHost;
  readonly #stop = new AbortController();
  #connection: Connection<RangeReader> | null = null;
  /** Resolves when the calls so far have ended. */
  #lastCall: Promise<unknown> = Promise.resolve();

  constructor(task: ExternalRangesOptions) {
    const { plan, index, clock, log, waitsFor, env = processEnvironment() } = task;
    this.#task = task;
    this.#bound = present(boundSource(plan, index), 'a source with ranges has a connector');
    this.#host = { env, clock, log, waitsFor };
  }

  read(wanted: object): Promise<FetchedRange> {
    return this.#inTurn((reader) => reader.read(wanted));
  }

  async reread(range: object, skip: number): ReturnType<RangeReader['reread']> {
    const { url } = this.#bound.endpoint;
    const outage = new Outage({ ...this.#host, url, signal: this.#stop.signal });
    for (;;) {
      try {
        const parts = await this.#inTurn((reader) => reader.reread(range, skip));
        outage.end();
        return parts;
      } catch (error) {
        await outage.wait(error);
      }
    }
  }

  async close(): Promise<void> {
    this.#stop.abort();
    await this.#connection?.close();
  }

  #inTurn<T>(call: (reader: RangeReader) => Promise<T>): Promise<T> {
    const result = this.#lastCall.then(() => this.#connected(call));
    this.#lastCall = result.catch(() => undefined); // the caller gets the error
    return result;
  }

  async #connected<T>(call: (reader: RangeReader) => Promise<T>): Promise<T> {
    const { side, context } = this.#bound;
    const open = (signal: AbortSignal): Promise<RangeReader> =>
      present(side.backlog?.openRanges, 'its source has sent a range')(
        context(this.#host, signal),
        this.#task,
      );
    this.#connection ??= await connect({ signal: this.#stop.signal, log: this.#host.log }, open);
    try {
      return await call(this.#connection.opened);
    } catch (error) {
      await this.#connection.close();
      this.#connection = null;
      throw error;
    }
  }
}
