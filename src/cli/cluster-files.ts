/** The files of a cluster, read through one of its nodes as if they were those of a local node. */
import type { LogFiles } from '../connectors/index.ts';
import type { Service } from '../node/index.ts';

export function clusterFiles(service: Service): LogFiles {
  return {
    stat: (name) => service.stat(name),
    async *read(name, range) {
      yield* service.read(name, range?.from ?? 0, range?.to ?? (await service.stat(name)).length);
    },
    tail: (name, { from = 0, signal }) => service.tail(name, from, signal),
  };
}
