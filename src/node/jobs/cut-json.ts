/**
 * Refuses a source of JSON that was cut off. Half of a table or of lines cannot be told from a whole one; an array that
 * does not end can, and its records up to there would give totals that look right.
 */
import { listFiles, locate, openInput } from '../../connectors/index.ts';
import { fault, unsetBytes } from '../../core/index.ts';
import type { FileSystem } from '../../hydfs/index.ts';
import { isPipe, type JobSpec } from '../../job/index.ts';

/** What a file begins with; of UTF-16, too. */
const BEGINNING_BYTES = 256;
/** Pieces in which its end is searched: blanks may follow. */
const END_BYTES = 4096;
const BEGINS_ARRAY = /^\s*\[\s*[[{]/;

/** @throws SOURCE_CUT_OFF */
export async function refuseCutJson(spec: JobSpec, fs: FileSystem): Promise<void> {
  for (const source of spec.sources) {
    if (source.format !== 'json' || source.follow || isPipe(source.file)) continue;
    for (const file of (await listFiles(spec, source, fs)) ?? [source.file]) {
      if (await isCut(spec, file, fs)) throw fault('SOURCE_CUT_OFF', { source: file });
    }
  }
}

async function isCut(spec: JobSpec, file: string, fs: FileSystem): Promise<boolean> {
  const location = locate(spec, file);
  if (location.kind === 'pipe' || location.kind === 'url') return false;
  const input = await openInput(location, fs);
  const textAt = async (offset: number, most: number): Promise<string> => {
    const bytes = unsetBytes(most);
    const length = await input.read(bytes, offset);
    return Buffer.from(bytes.subarray(0, length))
      .toString('latin1')
      .replaceAll(/[^ -~\s]/g, '');
  };
  try {
    if (!BEGINS_ARRAY.test(await textAt(0, BEGINNING_BYTES))) return false;
    let { size: at } = await input.identity();
    let end = '';
    while (end === '' && at > 0) {
      at = Math.max(0, at - END_BYTES);
      end = (await textAt(at, END_BYTES)).trimEnd();
    }
    return !end.endsWith(']');
  } finally {
    await input.close();
  }
}
