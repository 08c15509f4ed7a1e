import { readdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { fault } from '../../core/index.ts';
import type { FileSystem } from '../../hydfs/index.ts';
import {
  formatLocation,
  type JobSpec,
  type SourceSpec,
  sinkSpecs,
  storedName,
} from '../../job/index.ts';
import { locate } from '../locations.ts';
import { fixedFolder, isPattern, matcherOf } from './file-pattern.ts';

type Job = Pick<JobSpec, 'baseDir' | 'names' | 'sink' | 'sinks'>;

/**
 * The files that a source stands for, named as the source is, in the order of their names; null when it is
 * one file. The output files of the job are never among them.
 * @throws SOURCE_NO_MATCH, SOURCE_FOLDER_EMPTY
 */
export async function listFiles(
  job: Job,
  { file, pattern }: Pick<SourceSpec, 'file' | 'pattern'>,
  fs: Pick<FileSystem, 'list'>,
): Promise<readonly string[] | null> {
  const location = locate(job, file);
  if (pattern === false || location.kind === 'pipe' || location.kind === 'url') return null;
  const outputs = sinkSpecs(job).map((sink) => formatLocation(locate(job, sink.file)));
  const inputs = (names: readonly string[]): readonly string[] =>
    names.filter((name) => !outputs.includes(formatLocation(locate(job, name))));
  if (location.kind === 'hydfs') {
    const { name } = location;
    const isName = (await fs.list(name)).includes(name);
    if (isPattern(name)) {
      return isName && pattern === 'auto'
        ? null
        : inOrder(file, inputs(await storedFiles(file, fs)));
    }
    const inside = isName ? [] : inputs(await storedFiles(`${file}/`, fs));
    return inside.length === 0 ? null : inOrder(file, inside);
  }
  const there = await stat(location.path).catch(() => null); // told below, or when it is opened
  const isFolder = there?.isDirectory() === true;
  if (!isFolder && (!isPattern(file) || (there !== null && pattern === 'auto'))) return null;
  const found = inputs(await localFiles(job, isFolder && !file.endsWith('/') ? `${file}/` : file));
  if (found.length === 0 && isFolder) {
    throw fault('SOURCE_FOLDER_EMPTY', { source: file.replace(/(?<=.)\/+$/, '') });
  }
  return inOrder(file, found);
}

function inOrder(source: string, names: readonly string[]): readonly string[] {
  if (names.length === 0) throw fault('SOURCE_NO_MATCH', { source });
  return inNaturalOrder(names);
}

/** `part-2` comes before `part-10`. */
export function inNaturalOrder(names: readonly string[]): readonly string[] {
  const byName = new Intl.Collator('en', { numeric: true });
  return names.toSorted((a, b) => byName.compare(a, b) || (a < b ? -1 : 1));
}

async function storedFiles(text: string, fs: Pick<FileSystem, 'list'>): Promise<readonly string[]> {
  const pattern = storedName(text);
  const isMeant = matcherOf(pattern);
  const names = await fs.list(fixedFolder(pattern));
  const prefix = text.slice(0, text.length - pattern.length);
  return names.filter(isMeant).map((name) => `${prefix}${name}`);
}

/** What Windows puts into folders. */
const OF_WINDOWS = /^(?:desktop\.ini|thumbs\.db)$/i;

async function localFiles(job: Job, pattern: string): Promise<readonly string[]> {
  const isMeant = matcherOf(pattern);
  const isDeep = pattern.split('/').includes('**');
  const depth = pattern.split('/').length;
  const names: string[] = [];
  const visit = async (folder: string): Promise<void> => {
    const location = locate(job, folder === '' ? '.' : folder);
    if (location.kind !== 'local') return;
    const entries = await readdir(location.path, { withFileTypes: true }).catch(() => []);
    for (const entry of entries) {
      const name =
        folder === '' || folder === '/' ? folder + entry.name : `${folder}/${entry.name}`;
      const isLink = entry.isSymbolicLink();
      const at = join(location.path, entry.name);
      const target = isLink ? await stat(at).catch(() => null) : entry; // one that leads nowhere is no file
      if (target?.isFile() && isMeant(name) && !OF_WINDOWS.test(entry.name)) names.push(name);
      const isBelow = name.split('/').length < depth || (isDeep && !isLink);
      if (target?.isDirectory() && isBelow) await visit(name);
    }
  };
  const folder = fixedFolder(pattern);
  await visit(folder === '' && pattern.startsWith('/') ? '/' : folder);
  return names;
}
