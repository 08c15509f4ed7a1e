/** Adds to the refusal of a source or sink the position at which a `.sql` file names it. */
import { resolve } from 'node:path';
import { Fault, isFault } from '../../core/index.ts';
import type { JobSpec } from '../../job/index.ts';

interface Named {
  readonly path: string | null;
  readonly position?: string | undefined;
}

interface Described {
  readonly written: Pick<JobSpec, 'baseDir'>;
  readonly streams: readonly (Record<'sources' | 'sinks', readonly Named[]> | null)[];
}

/** The parameters by which a fault names its subject. */
const SUBJECTS = ['source', 'sink', 'url'];

/** What `check` returns. @throws what it throws */
export async function withFilePositions<T>(
  job: Described,
  check: () => T | Promise<T>,
): Promise<T> {
  try {
    return await check();
  } catch (error) {
    if (!isFault(error) || error.exit !== 2) throw error;
    const positions = positionsOf(error, job);
    if (positions.length === 0) throw error;
    const position = ` (${positions.join(', ')})`;
    throw new Fault(error.code, { ...error.parameters, position }, error.cause);
  }
}

function positionsOf({ parameters }: Fault, { written, streams }: Described): string[] {
  const subjects = SUBJECTS.map((name) => parameters[name]);
  const named = streams.flatMap((stream) => (stream ? [...stream.sources, ...stream.sinks] : []));
  const positions: string[] = [];
  for (const { path, position } of named) {
    if (path === null || position === undefined) continue;
    const spellings = [path, resolve(written.baseDir, path)];
    if (spellings.some((spelling) => subjects.includes(spelling))) positions.push(position);
  }
  return positions;
}
