/** The dead letters of a job: the newest of the file, those with the same end of their trace together. */

import type { Service } from '../api/index.ts';
import {
  causeOf,
  type DeadLetterLine,
  deadLettersFileName,
  type JobSpec,
  letterOrigin,
  openLetterFilter,
  readableTrace,
  resultNameOf,
} from '../job/index.ts';
import { readShownLetters } from '../upgrade/index.ts';
import type { LetterGroup, Letters } from './view.ts';

/** So much of the end of the file is read. */
const READ_BYTES = 1024 * 1024;
const GROUPS_MAX = 50;
/** Characters of an input, and of a trace, that are shown. */
const TEXT_CHARS_MAX = 16 * 1024;

export async function lettersOf(service: Service, name: string): Promise<Letters> {
  const { job } = await service.job(name);
  const fileName = deadLettersFileName(job);
  const [file] = await service.list(fileName);
  if (file === undefined) return { groups: [], retaken: 0, isPart: false };
  const from = Math.max(0, file.length - READ_BYTES);
  // letters are numbered from the beginning of the file
  const isOpen = from === 0 ? await openLetterFilter(service, job) : () => true;
  const spec = await service.spec(job);
  const groups = new Map<string, LetterGroup>();
  let [number, retaken] = [0, 0];
  for await (const letter of readShownLetters(
    wholeLines(service.read(fileName, from), from > 0),
    spec.stages,
  )) {
    number += 1;
    if (!isOpen(number)) {
      retaken += 1;
      continue;
    }
    const id = JSON.stringify([letter.stage, kindOf(causeOf(letter))]);
    const group = { id, ...withLetter(groups.get(id), letter, spec) };
    groups.delete(id); // the newest group comes last
    groups.set(id, group);
  }
  const newest = [...groups.values()].reverse();
  const isPart = from > 0 || newest.length > GROUPS_MAX;
  return { groups: newest.slice(0, GROUPS_MAX), retaken, isPart };
}

/** What went wrong without the values that it went wrong with: those are other ones each time. */
function kindOf(cause: string): string {
  return cause.replace(/'[^']*'|"[^"]*"|\d+/g, '?');
}

function withLetter(
  group: LetterGroup | undefined,
  letter: DeadLetterLine,
  spec: JobSpec,
): Omit<LetterGroup, 'id'> {
  const { id, key, value, reason, trace, stage, at = null } = letter;
  return {
    stage,
    cause: causeOf(letter),
    count: (group?.count ?? 0) + 1,
    from: group?.from ?? at,
    to: at ?? group?.to ?? null,
    newest: {
      id,
      origin: letterOrigin(letter, spec),
      result: letter.offset ?? letter.source ?? resultNameOf(letter, spec.stages),
      key: key.slice(0, TEXT_CHARS_MAX),
      value: value.slice(0, TEXT_CHARS_MAX),
      reason,
      trace: readableTrace(trace).slice(-TEXT_CHARS_MAX),
    },
  };
}

/** The pieces of a file from its first whole line on. */
async function* wholeLines(
  pieces: AsyncIterable<Uint8Array>,
  isCut: boolean,
): AsyncGenerator<Uint8Array> {
  let isWhole = !isCut;
  for await (const piece of pieces) {
    const end = isWhole ? -1 : piece.indexOf(10);
    if (!isWhole && end < 0) continue;
    isWhole = true;
    yield piece.subarray(end + 1);
  }
}

/** The failed records that are open, one per line, as their operators received them. */
export async function letterInputs(service: Service, name: string): Promise<string> {
  const { job } = await service.job(name);
  const [file] = await service.list(deadLettersFileName(job));
  if (file === undefined) return '';
  const isOpen = await openLetterFilter(service, job);
  const { stages } = await service.spec(job);
  const inputs: string[] = [];
  let number = 0;
  for await (const letter of readShownLetters(service.read(file.name), stages)) {
    number += 1;
    if (isOpen(number)) inputs.push(`${letter.value}\n`);
  }
  return inputs.join('');
}
