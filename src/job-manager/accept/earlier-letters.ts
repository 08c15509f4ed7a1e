/**
 * With `again: new-files`, no later run reads a failed record again. So each run stores the dead letters of those before
 * it, for as long as their files count as read. They are kept apart from its own, which its tasks count and can retry.
 */
import { type FileSystem, lengthOf } from '../../hydfs/index.ts';
import {
  type DeadLetterLine,
  deadLettersFileName,
  earlierLettersFileName,
  inputOf,
  type JobPlan,
  openLetterFilter,
  readDeadLetters,
} from '../../job/index.ts';
import { readShownLetters } from '../../old-formats/index.ts';

const APPEND_CHARS = 256 * 1024;

/**
 * Gives the job `id` the letters that `previous` has inherited. Returns their number.
 * @param withOwn also those of `previous` itself that are open
 */
export async function inheritLetters(
  fs: FileSystem,
  id: string,
  { previous, withOwn }: { readonly previous: JobPlan; readonly withOwn: boolean },
): Promise<number> {
  let count = 0;
  let seq = 0;
  let text = '';
  let writer: Awaited<ReturnType<FileSystem['openWriter']>> | undefined;
  const flush = async (): Promise<void> => {
    writer ??= await fs.openWriter(earlierLettersFileName(id), 'submit', 1, { create: true });
    seq += 1;
    await writer.append({ seq, parts: [Buffer.from(text)] });
    text = '';
  };
  for await (const letter of openLetters(fs, previous, withOwn)) {
    count += 1;
    text += `${JSON.stringify(letter)}\n`;
    if (text.length >= APPEND_CHARS) await flush();
  }
  if (text !== '') await flush();
  return count;
}

/** Whether this run or an earlier one has a dead letter that was neither retried nor dismissed. */
export async function hasOpenLetters(fs: FileSystem, run: JobPlan): Promise<boolean> {
  for await (const _ of openLetters(fs, run, true)) return true;
  return false;
}

async function* openLetters(
  fs: FileSystem,
  { id, spec }: JobPlan,
  withOwn: boolean,
): AsyncGenerator<DeadLetterLine> {
  yield* readDeadLetters(readIfPresent(fs, earlierLettersFileName(id)));
  if (!withOwn) return;
  const isOpen = await openLetterFilter(fs, id);
  const own = readShownLetters(readIfPresent(fs, deadLettersFileName(id)), spec.stages);
  let number = 0;
  for await (const { resend: _, ...letter } of own) {
    number += 1;
    if (isOpen(number)) yield { ...letter, input: inputOf(letter, spec) };
  }
}

async function* readIfPresent(fs: FileSystem, name: string): AsyncGenerator<Uint8Array> {
  if ((await lengthOf(fs, name)) !== null) yield* fs.read(name);
}
