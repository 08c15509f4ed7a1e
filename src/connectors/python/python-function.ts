/** Calls a source or sink function, and turns its failures into those of a connector. */
import * as z from 'zod';
import { type FunctionProcess, ProcessEnded } from '../../operator/index.ts';
import type { ConnectorContext } from '../connector.ts';
import { failed, invalid, temporary, unavailable } from '../external/errors.ts';

const PREFIX = 'python://';

const raised = z.object({
  kind: z.literal('raised'),
  reason: z.string(),
  trace: z.string(),
  /** A ConnectionError or TimeoutError, which may pass by itself. */
  temporary: z.boolean(),
});

type Context = ConnectorContext<object, unknown>;

export class PythonFunction {
  readonly url: string;
  readonly #process: FunctionProcess;

  private constructor({ url, signal }: Context, process: FunctionProcess) {
    this.url = url;
    this.#process = process;
    if (signal.aborted) void process.kill();
    signal.addEventListener('abort', () => void process.kill(), { once: true });
  }

  static async start(context: Context): Promise<PythonFunction> {
    const process = await context.startScript?.();
    if (process !== undefined) return new PythonFunction(context, process);
    throw invalid(context, 'only a Python file can declare it, with source() or to()');
  }

  /** @throws CONNECTOR_UNAVAILABLE, CONNECTOR_FAILED */
  async call(head: object, data?: Buffer): Promise<{ head: unknown; data: Buffer }> {
    const name = this.url.slice(PREFIX.length);
    const answer = await this.#process.request({ ...head, name }, data).catch((error: unknown) => {
      if (!(error instanceof ProcessEnded)) throw error;
      if (error.hadLoaded) throw temporary(this, error.message, { cause: error });
      throw failed(this, error.message, error);
    });
    if (answer.head.kind !== 'raised') return answer;
    const { reason, trace, temporary: isDown } = raised.parse(answer.head);
    if (isDown) throw unavailable(this, reason);
    throw failed(this, `it raised ${reason}; fix it, and run the job again to resume\n${trace}`);
  }

  close(): Promise<void> {
    return this.#process.kill();
  }
}
