import { fault } from '../core/index.ts';
import type { FileInfo } from './file-system.ts';

/** The offset at which a read starts: `from`, or the first untrimmed byte. @throws FILE_TRIMMED */
export function firstByte(
  { name, trimmedTo }: Pick<FileInfo, 'name' | 'trimmedTo'>,
  from = trimmedTo,
): number {
  if (from >= trimmedTo) return from;
  throw fault('FILE_TRIMMED', { from, name, trimmedTo });
}
