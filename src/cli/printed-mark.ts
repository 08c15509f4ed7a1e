/**
 * Records how much a followed job has printed, so that a resumed run continues after it.
 *
 * A pipe cannot take part in a commit, so a run that is killed between printing and recording prints that batch again.
 */
import { fstatSync } from 'node:fs';
import { system } from '../core/index.ts';
import { type JobSink, printedFileName } from '../job/index.ts';
import { type NoteFiles, readNote, writeNote } from '../worker/index.ts';
import type { Io } from './io.ts';

export interface PrintedMark {
  /** How many bytes of the job's encoded results have been printed. */
  readonly start: number;
  /** Those of the CSV header that has been printed, if any. */
  readonly columns: readonly string[] | null;
  store(bytes: number, columns: readonly string[]): Promise<void>;
}

/** For a run that prints all results. */
export const NO_MARK: PrintedMark = { start: 0, columns: null, store: () => Promise.resolve() };

export interface PrintedNote {
  readonly bytes: number;
  readonly columns: readonly string[];
}

export async function openPrintedMark(
  fs: NoteFiles,
  output: JobSink,
  stdout: Io['stdout'],
): Promise<PrintedMark> {
  if (!output.spec.sources.some(({ follow }) => follow)) return NO_MARK;
  const name = printedFileName(output);
  const note = isTruncated(stdout) ? null : await readNote<PrintedNote>(fs, name);
  return {
    start: note?.bytes ?? 0,
    columns: note?.columns.length ? note.columns : null,
    store: (bytes, columns) => writeNote(fs, name, { bytes, columns } satisfies PrintedNote),
  };
}

/** Whether stdout is a file that has been emptied for this run, as by `>`, and so needs the earlier results again. */
export function isTruncated(stdout: Io['stdout']): boolean {
  if (!('fd' in stdout) || typeof stdout.fd !== 'number') return false;
  const found = fstatSync(stdout.fd);
  return found.isFile() && found.size === 0 && system().isAppending(stdout.fd) !== true;
}
