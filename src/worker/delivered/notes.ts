/**
 * A file of notes: lines of JSON in HyDFS, of which only the last counts. A note states a fact that
 * stays true, so its writers need no fence. A late one only hides newer facts until the next note.
 */
import { isFault } from '../../core/index.ts';
import { type FileSystem, lengthOf } from '../../hydfs/index.ts';

/** The least time between two notes of one writer, and between two looks for a new one. */
export const NOTE_MS = 250;
/** A file is trimmed each time it has grown by this much. */
const TRIM_BYTES = 1024 * 1024;

export type NoteFiles = Pick<FileSystem, 'create' | 'append' | 'trim' | 'stat' | 'entries'>;

export async function writeNote(fs: NoteFiles, name: string, note: object): Promise<void> {
  const line = Buffer.from(`${JSON.stringify(note)}\n`);
  const { length } = await fs.append(name, line).catch(async (error: unknown) => {
    if (!isFault(error, 'FILE_MISSING')) throw error;
    await fs.create(name).catch((other: unknown) => {
      if (!isFault(other, 'FILE_EXISTS')) throw other;
    });
    return fs.append(name, line);
  });
  const hasPassedMultiple = length % TRIM_BYTES < line.length;
  // Recent notes stay, since a reader may have just taken the length.
  if (hasPassedMultiple && length > TRIM_BYTES) await fs.trim(name, length - TRIM_BYTES);
}

/** Null if there is none. */
export async function readNote<Note>(fs: NoteFiles, name: string): Promise<Note | null> {
  const length = (await lengthOf(fs, name)) ?? 0;
  let note: Note | null = null;
  if (length === 0) return note;
  for await (const { kind, data } of fs.entries(name, { fromOffset: length - 1 })) {
    if (kind === 'append') note = JSON.parse(Buffer.from(data).toString()) as Note;
  }
  return note;
}
