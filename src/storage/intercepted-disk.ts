import type { Disk, DiskFile } from './disk.ts';

/** Runs one operation that changes or syncs a disk. It may also refuse or repeat it. */
export type Interceptor = <T>(kind: 'change' | 'sync', operation: () => Promise<T>) => Promise<T>;

/** `disk`, with every change and sync passed through `intercept`. */
export function interceptedDisk(disk: Disk, intercept: Interceptor): Disk {
  return {
    async open(path, mode) {
      if (mode === 'read') return disk.open(path, mode);
      return interceptedFile(await intercept('change', () => disk.open(path, mode)), intercept);
    },
    mkdir: (path) => intercept('change', () => disk.mkdir(path)),
    list: (path) => disk.list(path),
    rename: (from, to) => intercept('change', () => disk.rename(from, to)),
    unlink: (path) => intercept('change', () => disk.unlink(path)),
    rmdir: (path) => intercept('change', () => disk.rmdir(path)),
    syncDir: (path) => intercept('sync', () => disk.syncDir(path)),
  };
}

function interceptedFile(file: DiskFile, intercept: Interceptor): DiskFile {
  return {
    path: file.path,
    writev: (parts, position, bulk) =>
      intercept('change', () => file.writev(parts, position, bulk)),
    read: (into, position) => file.read(into, position),
    datasync: () => intercept('sync', () => file.datasync()),
    truncate: (length) => intercept('change', () => file.truncate(length)),
    size: () => file.size(),
    close: (rests) => file.close(rests),
  };
}
