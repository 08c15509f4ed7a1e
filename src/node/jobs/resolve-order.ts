/**
 * Decides whether windows may wait for the end of the input. A table with its newest row first, or months in the order of
 * their names, would lose most records if windows closed by the newest time so far. Nobody waits for the results of a
 * short file, and what its windows hold fits into memory.
 */
import { listFiles, locate, openInput } from '../../connectors/index.ts';
import type { FileSystem } from '../../hydfs/index.ts';
import { isPipe, type JobSpec, type SourceSpec } from '../../job/index.ts';

/** Of all sources together; the Python package has the same limit (`operators/rainstorm/_run.py`). */
const SHORT_BYTES_MAX = 64 * 1024 * 1024;
/** Files that are looked at. */
const FILES_MAX = 200;

/** What `isShort` tests, for messages. */
export const SHORT_RULE = `at most ${SHORT_BYTES_MAX / 2 ** 20} MiB in at most ${FILES_MAX} files, read without \`follow\` or \`rate\``;

/** True when the sources of `spec` are short enough for that. */
export async function isShort(spec: JobSpec, fs: FileSystem): Promise<boolean> {
  if (spec.rate > 0 || spec.sources.some(comesSlowly)) return false;
  const lists = spec.sources.map(async (source) => {
    return (await listFiles(spec, source, fs)) ?? [source.file];
  });
  const files = (await Promise.all(lists)).flat();
  if (files.length > FILES_MAX) return false;
  let bytes = 0;
  for (const file of files) {
    const location = locate(spec, file);
    if (location.kind === 'pipe' || location.kind === 'url') return false;
    const input = await openInput(location, fs);
    bytes += (await input.identity().finally(() => input.close())).size;
    if (bytes > SHORT_BYTES_MAX) return false;
  }
  return true;
}

function comesSlowly({ file, follow, rate }: SourceSpec): boolean {
  return follow || rate > 0 || isPipe(file);
}
