/** Reads the savepoint that was uploaded for a new job. */
import { fault } from '../../core/index.ts';
import type { FileSystem } from '../../hydfs/index.ts';
import {
  decodeJobSpec,
  isPipe,
  type JobPlan,
  type JobSpec,
  planJob,
  readsNewFiles,
  savepointFileName,
} from '../../job/index.ts';
import { matchSources } from './restore-sources.ts';
import {
  decodeSavepoint,
  type SavepointFrame,
  type SavepointHeader,
  savepointHeader,
} from './savepoint-file.ts';

export interface SavepointFacts {
  readonly header: SavepointHeader;
  /** The saved job. */
  readonly plan: JobPlan;
  /** For each source of the new job, the number of the saved source that it continues, or -1. */
  readonly origins: readonly number[];
}

/** Reads only the header. @throws SAVEPOINT_UNREADABLE, SAVEPOINT_MISMATCH */
export async function openSavepoint(
  fs: FileSystem,
  { id, spec }: Pick<JobPlan, 'id' | 'spec'>,
): Promise<SavepointFacts> {
  const saved = await readSavedJob(fs, id);
  return { ...saved, origins: originsOf(saved.plan.spec, spec) };
}

/** @throws SAVEPOINT_UNREADABLE */
export async function readSavedJob(
  fs: FileSystem,
  id: string,
): Promise<Omit<SavepointFacts, 'origins'>> {
  const name = savepointFileName(id, 'from');
  const header = await savepointHeader(fs.read(name), name);
  return { header, plan: planJob(header.job, decodeJobSpec(header.spec)) };
}

export async function* framesAfterHeader(
  fs: FileSystem,
  id: string,
): AsyncGenerator<SavepointFrame> {
  const name = savepointFileName(id, 'from');
  const frames = decodeSavepoint(fs.read(name), name);
  await frames.next();
  yield* frames;
}

function originsOf(saved: JobSpec, spec: JobSpec): readonly number[] {
  const refused = (problem: string): Error =>
    fault('SAVEPOINT_MISMATCH', { name: spec.name, problem });
  if (readsNewFiles(spec)) {
    throw refused(
      '`again: new-files` needs the record of earlier runs, which a savepoint lacks; remove it',
    );
  }
  const origins = matchSources(saved, spec);
  if (origins !== null) return origins;
  const [was, is] = [saved, spec].map(({ sources }) =>
    sources.map(({ file }) => (isPipe(file) ? 'stdin' : file)).join(', '),
  );
  throw refused(
    `it has positions for ${was}, but the job reads ${is}; keep these sources, and their names or their order`,
  );
}
