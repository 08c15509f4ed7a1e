/**
 * Decides whether windows may wait for the end of the input. A table with its newest row first, or months in the order of
 * their names, would lose most records if windows closed by the newest time so far. Nobody waits for the results of a
 * short file, and what its windows hold fits into memory.
 */
import {
  type ConnectorHost,
  listFiles,
  locate,
  openInput,
  sizesOf,
} from '../../connectors/index.ts';
import type { FileSystem } from '../../hydfs/index.ts';
import { isPipe, type JobSpec, type SourceSpec } from '../../job/index.ts';

/** Of all sources together; the Python package has the same limit (`operators/rainstorm/hosts/standalone.py`). */
const SHORT_BYTES_MAX = 64 * 1024 * 1024;
/** Files that are looked at. */
const FILES_MAX = 200;

/** What `isShort` tests, for messages. */
export const SHORT_RULE = `at most ${SHORT_BYTES_MAX / 2 ** 20} MiB in at most ${FILES_MAX} files, read without \`follow\` or \`rate\``;

/**
 * True when the sources of `spec` are short enough for that.
 * @param host for asking external systems; without it, their sources are not short
 */
export async function isShort(
  spec: JobSpec,
  fs: FileSystem,
  host?: ConnectorHost,
): Promise<boolean> {
  if (spec.rate > 0 || spec.sources.some(comesSlowly)) return false;
  let [files, bytes] = [0, 0];
  for (const [i, source] of spec.sources.entries()) {
    const most = FILES_MAX - files;
    const sizes =
      source.connector === undefined
        ? await fileSizes(spec, source, { fs, most })
        : host && (await sizesOf({ id: '', spec }, i, { host, most }));
    if (!sizes) return false;
    files += sizes.length;
    bytes += sizes.reduce((sum, size) => sum + size, 0);
  }
  return bytes <= SHORT_BYTES_MAX;
}

async function fileSizes(
  spec: JobSpec,
  source: SourceSpec,
  { fs, most }: { readonly fs: FileSystem; readonly most: number },
): Promise<number[] | null> {
  const files = (await listFiles(spec, source, fs)) ?? [source.file];
  if (files.length > most) return null;
  const sizes: number[] = [];
  for (const file of files) {
    const location = locate(spec, file);
    if (location.kind === 'pipe' || location.kind === 'url') return null;
    const input = await openInput(location, fs);
    sizes.push((await input.identity().finally(() => input.close())).size);
  }
  return sizes;
}

function comesSlowly({ file, follow, rate }: SourceSpec): boolean {
  return follow || rate > 0 || isPipe(file);
}
