/** Stores a source that is one remote file in HyDFS, where the job reads it as it reads stdin. */
import { isFault, mapConcurrent, present } from '../../core/index.ts';
import type { FileSystem } from '../../hydfs/index.ts';
import { type JobPlan, pipedInputFileName, type SourceSpec } from '../../job/index.ts';
import type { DownloadReader } from '../capabilities/files.ts';
import { boundSource, type ConnectorHost } from './endpoints.ts';

/** Appends on their way to the disk. */
const APPENDS = 32;

/**
 * Does nothing for any other source.
 * @returns the settings of the source that the server declared
 * @throws what the connector's `download` throws
 */
export async function storeDownload(
  { fs, ...job }: Pick<JobPlan, 'id' | 'spec'> & { readonly fs: FileSystem },
  { index, ...reader }: DownloadReader & { readonly index: number },
  { note, ...host }: ConnectorHost & { readonly note: (text: string) => void },
): Promise<Partial<Pick<SourceSpec, 'encoding'>>> {
  const bound = boundSource(job, index);
  if (bound?.side.downloads?.isWanted(bound.endpoint.options) !== true) return {};
  const name = pipedInputFileName(job.id, index);
  // A submission that is repeated after a lost answer may find part of the file.
  await fs.remove(name).catch((error: unknown) => {
    if (!isFault(error, 'FILE_MISSING')) throw error;
  });
  const writer = await fs.openWriter(name, 'download', 1, { create: true });
  const stop = new AbortController();
  let seq = 0;
  const append = (piece: Uint8Array): Promise<void> =>
    writer.append({ seq: ++seq, parts: [piece] });
  try {
    const context = { ...bound.context(host, stop.signal), note };
    const download = present(await bound.side.downloads?.start(context, reader), 'it can download');
    for await (const _ of mapConcurrent(download.chunks, APPENDS, append));
    const encoding = download.encoding();
    return encoding === null ? {} : { encoding };
  } finally {
    stop.abort();
  }
}
