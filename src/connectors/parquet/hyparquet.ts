import { loadLibrary } from '../external/library.ts';

export type Hyparquet = typeof import('./library.ts');

export function hyparquet(): Hyparquet {
  return loadLibrary<Hyparquet>('parquet');
}
