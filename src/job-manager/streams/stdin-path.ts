import { statSync } from 'node:fs';

const STDIN_PATHS = ['/dev/stdin', '/dev/fd/0'];

/** Whether `path` means the same as `-`. A file that is redirected to stdin is read as a file, since it may be Parquet. */
export function namesPipedStdin(path: string): boolean {
  return STDIN_PATHS.includes(path) && !statSync(path, { throwIfNoEntry: false })?.isFile();
}
