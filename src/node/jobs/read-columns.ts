/** The headers of the CSV files that a job reads, for a CSV sink that may repeat their columns. */
import { listFiles } from '../../connectors/index.ts';
import type { SourceSpec } from '../../job/index.ts';
import { type ResolveSourceOptions, resolveSource } from './resolve-source.ts';
import { SourceSample } from './source-sample.ts';

/** Looking at so many files takes about a second. */
const FILES_MAX = 1000;

/**
 * The distinct headers, in the order of the files; null if they are not known yet.
 * @param resolved the sources of the job, read as they will be
 */
export async function readColumns(
  options: ResolveSourceOptions,
  resolved: readonly SourceSpec[],
): Promise<readonly (readonly string[])[] | null> {
  const headers = new Map<string, readonly string[]>();
  const add = (header: readonly string[]): void => {
    if (header.length > 0) headers.set(JSON.stringify(header), header);
  };
  for (const [i, { header, pattern, follow }] of resolved.entries()) {
    if (typeof header !== 'object' || (pattern === true && follow)) return null;
    add(header);
    if (pattern !== true) continue;
    const files = await listFiles(options.spec, resolved[i], options.fs);
    if (files === null || files.length > FILES_MAX) return null;
    for (const file of files) {
      const own = await headerOfFile(options, i, file);
      const isNamed = own.some((name, place) => name !== String(place));
      if (isNamed || own.length !== header.length) add(own);
    }
  }
  return [...headers.values()];
}

/** Empty for a file that cannot be read; the source task reports that error. */
async function headerOfFile(
  options: ResolveSourceOptions,
  index: number,
  file: string,
): Promise<readonly string[]> {
  const sources = options.spec.sources.with(index, {
    ...options.spec.sources[index],
    file,
    pattern: false,
  });
  const alone = { ...options, spec: { ...options.spec, sources }, ahead: [] };
  try {
    const { header, encoding } = (await resolveSource(alone, index)).source;
    const isBlank = await SourceSample.with(alone, index, (sample) => sample.isBlank(encoding));
    return typeof header === 'object' && !isBlank ? header : [];
  } catch {
    return [];
  }
}
