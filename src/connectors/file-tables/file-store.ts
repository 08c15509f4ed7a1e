/** What a table of files (`file-table.ts`) needs of the place that holds them. */

export interface StoredFile {
  /** As the table shows it. */
  readonly path: string;
  readonly size: number;
  readonly modifiedMs: number;
  /** Differs after each write. */
  readonly version: string;
  /** It is known to have had this version for the whole time that a file needs to settle. */
  readonly isSettled: boolean;
}

export interface FileStore {
  list(): Promise<StoredFile[]>;
  /** Null if the table has no such file now. */
  find(path: string): Promise<StoredFile | null>;
  /** Null if it no longer has that version. @throws UnreadableFile */
  read(file: StoredFile): Promise<Buffer | null>;
  close(): void;
}

/** Hears of a path that may have changed. Null stands for any of them. */
export type ChangeListener = (path: string | null) => void;

/** One file cannot become a row. The message is the reason of its dead letter. */
export class UnreadableFile extends Error {}
