/** Stores a source that is one remote file in HyDFS, where the job reads it as it reads stdin. */
import { isFault, mapConcurrent, present } from '../../core/index.ts';
import type { FileSystem } from '../../hydfs/index.ts';
import { type JobPlan, pipedInputFileName } from '../../job/index.ts';
import { boundSource, type ConnectorHost } from './endpoints.ts';

/** Appends on their way to the disk. */
const APPENDS = 32;

/** Does nothing for any other source. @throws what the connector's `download` throws */
export async function storeDownload(
  { fs, ...job }: Pick<JobPlan, 'id' | 'spec'> & { readonly fs: FileSystem },
  index: number,
  host: ConnectorHost,
): Promise<void> {
  const bound = boundSource(job, index);
  if (bound?.side.isDownload?.(bound.endpoint.options) !== true) return;
  const name = pipedInputFileName(job.id, index);
  // A submission that is repeated after a lost answer may find part of the file.
  await fs.remove(name).catch((error: unknown) => {
    if (!isFault(error, 'FILE_MISSING')) throw error;
  });
  const writer = await fs.openWriter(name, 'download', 1, { create: true });
  const stop = new AbortController();
  const pieces = bound.side.download?.(bound.context(host, stop.signal));
  let seq = 0;
  const append = (piece: Uint8Array): Promise<void> =>
    writer.append({ seq: ++seq, parts: [piece] });
  try {
    for await (const _ of mapConcurrent(present(pieces, 'it can download'), APPENDS, append));
  } finally {
    stop.abort();
  }
}
