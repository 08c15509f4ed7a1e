/** The files of a cluster, read through one of its nodes as if they were those of a local node. */
import { type Clock, isFault, sleep } from '../core/index.ts';
import type { WritableFiles } from '../hydfs/index.ts';
import type { Service } from '../node/index.ts';

/** Between two attempts to follow a file that does not exist yet. */
const RETRY_MS = 500;

/** `tail` waits for its file: the last stage of a job creates the output log when it starts. */
export function clusterFiles(
  service: Service,
  clock: Clock,
): Pick<WritableFiles, 'stat' | 'read' | 'tail'> {
  return {
    stat: (name) => service.stat(name),
    async *read(name, range) {
      yield* service.read(name, range?.from ?? 0, range?.to ?? (await service.stat(name)).length);
    },
    async *tail(name, { from = 0, signal }) {
      while (!signal.aborted) {
        try {
          return yield* service.tail(name, from, signal);
        } catch (error) {
          if (signal.aborted) return;
          if (!isFault(error, 'FILE_MISSING')) throw error;
          await sleep(clock, RETRY_MS, signal);
        }
      }
    },
  };
}
