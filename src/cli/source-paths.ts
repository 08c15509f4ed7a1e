/** `--source NAME=PATH`. */

import { isAbsolute, relative, resolve } from 'node:path';
import { tagConnectors } from '../connectors/index.ts';
import { fault } from '../core/index.ts';
import { isPipe, type JobSpec, locationKey, parseLocation } from '../job/index.ts';

/**
 * `spec` with other paths for the sources that `given` names. A name that no source of the job file has is
 * left to the job's Python files.
 * @param cwd what local paths are relative to; null on a cluster, where they are HyDFS names
 * @throws USAGE, LOCATION_INVALID
 */
export function withSourcePaths(
  spec: JobSpec,
  given: readonly string[],
  cwd: string | null,
): JobSpec {
  const paths = new Map<string, string>();
  for (const text of given) {
    const [, name, path] = /^([^=]+)=(.+)$/s.exec(text) ?? [];
    if (name === undefined)
      throw usage(`--source must be NAME=PATH, such as customers=new.csv, not ${text}`);
    if (paths.has(name)) throw usage(`--source ${name} is given twice; give each source one path`);
    if (isPipe(path))
      throw usage(`--source ${name} cannot read stdin; only a source without a path does`);
    const isRelative = parseLocation(path).kind === 'local' && !isAbsolute(path);
    const isMoved = isRelative && cwd !== null && cwd !== spec.baseDir;
    paths.set(name, isMoved ? relative(spec.baseDir, resolve(cwd, path)) : path);
  }
  const sources = spec.sources.map((source) => {
    const file = paths.get(source.name ?? '');
    paths.delete(source.name ?? '');
    return file === undefined ? source : { ...source, file };
  });
  const keys = sources.map(({ file }) => locationKey(file));
  const twice = sources.find((_, i) => keys.indexOf(keys[i]) < i);
  if (twice !== undefined) throw usage(`${twice.file} is listed twice; list each input file once`);
  const sourcePaths = paths.size > 0 && { sourcePaths: Object.fromEntries(paths) };
  return tagConnectors({ ...spec, sources, ...sourcePaths });
}

function usage(problem: string): Error {
  return fault('USAGE', { problem });
}
