/** A run whose data directory belongs to another run: its job runs there, everything else is done here. */

import { fault } from '../core/index.ts';
import type { FileWriter, WritableFiles } from '../hydfs/index.ts';
import type { GuestHost, Service } from './api/index.ts';
import { describeClient } from './jobs/client-versions.ts';
import { environmentHere } from './jobs/operators.ts';
import type { RunService } from './local-service.ts';

const NO_META = new Uint8Array(0);

/** What `service` and `host`, both of the owner, are to a run in this process. */
export function guestService(service: Service, host: GuestHost): RunService {
  return {
    ...service,
    fs: filesOf(service, host),
    unfinished: (spec) => host.unfinished(spec),
    readsStdin: (spec) => host.readsStdin(spec, environmentHere()),
    async submit(request) {
      const client = request.client ?? (await describeClient(request.spec));
      const items = host.submitGuest({ ...request, client, environment: environmentHere() });
      // Not read to its end: the job is suspended when the connection ends.
      const { done, value } = await items[Symbol.asyncIterator]().next();
      if (done === true)
        throw fault('WIRE_INVALID', { problem: 'the job submission got no response' });
      return value;
    },
  };
}

function filesOf(service: Service, host: GuestHost): WritableFiles {
  return {
    create: (name, token) => host.createFile(name, token),
    stat: (name) => service.stat(name),
    list: async (prefix = '') => (await service.list(prefix)).map(({ name }) => name),
    remove: (name, by) =>
      by === undefined ? service.remove(name) : host.replaceFile(name, by.writer, by.epoch),
    read: (name, { from, to, signal } = {}) => until(signal, service.read(name, from, to)),
    tail: (name, { from = 0, signal }) => until(signal, service.tail(name, from, signal)),
    async openWriter(name, writer, epoch, options = {}): Promise<FileWriter> {
      const position = await host.openWriter(name, writer, epoch, options);
      return {
        name,
        position,
        append: ({ seq, parts, meta = NO_META }) =>
          host.write(name, writer, epoch, seq, meta, parts),
      };
    },
  };
}

/** Ends when `signal` aborts, as readers of files do; a request would fail. */
async function* until<T>(
  signal: AbortSignal | undefined,
  pieces: AsyncIterable<T>,
): AsyncGenerator<T> {
  try {
    for await (const piece of pieces) {
      if (signal?.aborted === true) return;
      yield piece;
    }
  } catch (error) {
    if (signal?.aborted !== true) throw error;
  }
}
