/**
 * Reads a job's *dead letters*, the records that have failed, and describes them for the user. Each is stored as
 * one line of JSON:
 *
 *   {"id":"in.txt:4","stage":"parse","task":0,"reason":"exited with 1","key":"...","value":"...","trace":"..."}
 *
 * The trace is what the operator wrote to stderr before it failed. Messages show its end, which has the error, and
 * leave out the stack frames of libraries.
 */

import * as z from 'zod';
import { truncate } from '../core/index.ts';
import { FORMER_PREFIXES } from '../upgrade/job/dead-letters.ts';
import type { SourceSpec } from './endpoint-specs.ts';
import { traitsOf } from './endpoint-traits.ts';
import { exceptionLineIn, headlineOf } from './exception-line.ts';
import { inputsOf, isBehindStream } from './job-graph.ts';
import type { StageSpec } from './job-spec.ts';

export interface DeadLetterLine {
  /** The id of the record; see `formatTupleId`. */
  readonly id: string;
  /** For a value from another task, the id of the source record that it was made of. */
  readonly source?: string;
  /** For a record from Kafka, its topic, partition and offset: `orders/3@1234`. */
  readonly offset?: string;
  /** name of the stage */
  readonly stage: string;
  /** index of the task in its stage */
  readonly task: number;
  /** How the operator failed, such as `exited with 1`. */
  readonly reason: string;
  readonly key: string;
  readonly value: string;
  readonly trace: string;
  /** when the operator gave up, in milliseconds since 1970; absent if never recorded */
  readonly at?: number;
  /** the Python step that failed, if the input is no source record, or the one at which its payload re-enters */
  readonly step?: string;
  /** For the engine only; never shown. */
  readonly resend?: Resend;
  /**
   * For a letter inherited from an earlier run, what `inputOf` gave in that run, whose sources may have
   * differed.
   */
  readonly input?: string;
  /** For a letter that came with a savepoint, the id of that savepoint. */
  readonly savepoint?: string;
}

/** How a letter of a Python part is retried. Without `line` and `payload`, its value is sent. */
export interface Resend {
  /** The producer that the input came from. */
  readonly input: number;
  /** The input in base64, if it is an opaque line from another part. */
  readonly line?: string | undefined;
  /** An opaque line that retries only what failed. */
  readonly payload?: string | undefined;
  /** In a stage with several readers, its order among the letters of the others. */
  readonly rank?: number | undefined;
  /** Its value is a result of its stage and no input, so only a rerun can retry it. */
  readonly isResult?: true | undefined;
  /** The field types of a result that a sink rejected. */
  readonly types?: string | undefined;
  /** For a source with `typed=True`: what its block declared about the value. */
  readonly layout?: z.output<typeof declaredLayout> | undefined;
}

export const declaredLayout = z.object({
  types: z.record(z.string(), z.string()),
  zones: z.record(z.string(), z.string()).optional(),
});

/** The id of a letter that is no source record: `revenue[2]:1500-0`. `place` starts with a position in the task's input. */
export function taskLetterId(stage: string, task: number, place: readonly number[]): string {
  return `${stage}[${task}]:${place.join('-')}`;
}

/** Characters of an input that are shown. */
const VALUE_CHARS_MAX = 200;
/** Characters of the line that says what went wrong. */
const CAUSE_CHARS_MAX = 300;
/** Lines of a trace that are shown, the last ones. */
const TRACE_LINES_MAX = 12;
/** Of those, the lines of the exception itself. */
const MESSAGE_LINES_MAX = 7;
/** The start of the reason if a Python step raised an exception. */
const RAISED = 'raised ';
/** Frames of Python's own code and of installed packages. */
const LIBRARY =
  /^ {2}File "(?:<frozen |[^"]*\/(?:lib(?:64)?\/python\d|site-packages\/|dist-packages\/))/;
const FRAME = /^ {2}File "/;
/** The id of a result that an operator emitted at the end of its input. */
const END = /^end:\d+\.\d+-/;
/** `in.txt:4-0-2`: a file, a record number from 0, and a suffix if the record was derived from that one. */
const RECORD_ID = /^(.*):(\d+)((?:-\d+)*)$/s;
/** The id of a rejected result: the URL of the sink, and a result number from 0. */
const RESULT_ID = /^(.*):(\d+)$/s;
const NEWLINE = 10;

const REJECTED_WRITER = 'rejected/';

/** The name under which the rejected records of an external source or sink are appended. */
export function rejectedWriterName(id: string): string {
  return REJECTED_WRITER + id;
}

export function isRejectedWriter(writer: string): boolean {
  return writer.startsWith(REJECTED_WRITER);
}

/** True for a record that a source or destination rejected. No stage has either of these names. */
export function isRejected({ stage }: Pick<DeadLetterLine, 'stage'>): boolean {
  return stage === 'source' || stage === 'sink';
}

/** The letters in the bytes of a dead letter file, oldest first. */
export function readDeadLetters(pieces: AsyncIterable<Uint8Array>): AsyncGenerator<DeadLetterLine> {
  return jsonLines(pieces);
}

/** The values in bytes that are lines of JSON. */
export async function* jsonLines<T>(pieces: AsyncIterable<Uint8Array>): AsyncGenerator<T> {
  let partialLine: Uint8Array[] = [];
  for await (const piece of pieces) {
    let from = 0;
    for (let end = piece.indexOf(NEWLINE); end >= 0; end = piece.indexOf(NEWLINE, from)) {
      yield JSON.parse(Buffer.concat([...partialLine, piece.subarray(from, end)]).toString()) as T;
      partialLine = [];
      from = end + 1;
    }
    if (from < piece.length) partialLine.push(piece.slice(from));
  }
}

/**
 * What went wrong, in one line: the type and first line of a Python exception, otherwise the last line of the
 * trace, or what became of the operator.
 */
export function causeOf(
  letter: Pick<DeadLetterLine, 'trace' | 'reason'> & { readonly stage?: string },
): string {
  if (isRejected({ stage: letter.stage ?? '' })) return truncate(letter.reason, CAUSE_CHARS_MAX);
  const lines = letter.trace.trimEnd().split('\n');
  const reason = headlineOf(letter.reason);
  const inTrace = headlineOf(lines.slice(causeIndex(lines, letter)).join('\n'));
  if (inTrace === '') return truncate(`the operator ${reason}`, CAUSE_CHARS_MAX);
  // The Python package adds a remedy to some reasons, and only the trace has the module of the type.
  const raised = reason.startsWith(RAISED) ? reason.slice(RAISED.length) : inTrace;
  return truncate(inTrace.endsWith(`.${raised}`) ? inTrace : raised, CAUSE_CHARS_MAX);
}

/** Which line of a trace says what went wrong. A process that hung or was killed had survived its exceptions. */
function causeIndex(lines: readonly string[], { reason }: Pick<DeadLetterLine, 'reason'>): number {
  const hasRaised = reason.startsWith(RAISED) || /^exited with 1\b/.test(reason);
  const index = hasRaised ? exceptionLineIn(lines) : -1;
  return index < 0 ? lines.length - 1 : index;
}

// Stored traces start with these markers, so their spelling is fixed. `readableTrace` translates them.
const SEVERAL = 'the value that failed was derived from this record or others near it: ';
const BESIDE = 'other results of this record were kept; the value that failed was: ';
const REACHED_STATE = 'the record had reached the state of an aggregate\n';

/** Begins the trace of a failed `value` that cannot be attributed to a single input. */
export function madeOfSeveral(value: string): string {
  return `${SEVERAL}${value}\n`;
}

/** Begins the trace of a failed `value` whose input had other results, which were kept. */
export function madeBeside(value: string): string {
  return `${BESIDE}${value}\n`;
}

/** Marks the trace of a record that may have changed the state of an aggregate before it raised. */
export function withReachedState(trace: string): string {
  return trace === '' ? trace : REACHED_STATE + trace;
}

/** True if a replay must include the record to arrive at the same state. */
export function hasReachedState({ trace }: Pick<DeadLetterLine, 'trace'>): boolean {
  return trace.startsWith(REACHED_STATE);
}

/** The trace as the user sees it. */
export function readableTrace(trace: string): string {
  if (hasReachedState({ trace })) return trace.slice(REACHED_STATE.length);
  if (trace.startsWith(SEVERAL)) {
    return `failed on a value derived from several records: ${trace.slice(SEVERAL.length)}`;
  }
  if (!trace.startsWith(BESIDE)) return trace;
  return `failed on one result of this record (its other results were kept): ${trace.slice(BESIDE.length)}`;
}

/**
 * Whether retrying the letter's input could repeat results: it has some already, or may not be the one
 * that failed.
 */
export function hasGoneOn({ trace }: Pick<DeadLetterLine, 'trace'>): boolean {
  return [SEVERAL, BESIDE, ...FORMER_PREFIXES].some((prefix) => trace.startsWith(prefix));
}

/** Whether the failure concerns a result emitted at the end of the input, such as a total. */
export function isOfEnd({ id }: Pick<DeadLetterLine, 'id'>): boolean {
  return END.test(id);
}

/** The parts of a spec that are needed to describe an input. */
export interface InputNaming {
  readonly sources: readonly (Pick<SourceSpec, 'file' | 'format'> &
    Partial<Pick<SourceSpec, 'skip' | 'connector'>>)[];
  readonly stages: readonly Pick<StageSpec, 'name' | 'from' | 'protocol'>[];
}

/** Whether the records of a source may be called lines. A topic or a plug-in has none, whatever its format. */
export function hasLines(source: Pick<SourceSpec, 'file' | 'connector'> | undefined): boolean {
  if (source === undefined) return true;
  return traitsOf(source).holds !== 'messages' && source.connector?.plugin === undefined;
}

/** Names an input that cannot be traced to a source record, such as `a result of parse`. Null for any other. */
export function resultNameOf(
  { stage: name, source }: Pick<DeadLetterLine, 'stage' | 'source'>,
  stages: InputNaming['stages'],
): string | null {
  const stage = stages.findIndex((candidate) => candidate.name === name) + 1;
  if (source !== undefined || stage === 0 || !isBehindStream(stages, stage)) return null;
  const makers = inputsOf(stages, stage).filter((input) => input > 0);
  return `a result of ${makers.map((input) => stages[input - 1].name).join(' or ')}`;
}

/** Describes the input that failed, such as `line 5 of in.txt: "some text"`. */
export function inputOf(letter: DeadLetterLine, naming: InputNaming): string {
  return `${letterOrigin(letter, naming)}: ${JSON.stringify(truncate(letter.value, VALUE_CHARS_MAX))}`;
}

/** Where that input came from, such as `line 5 of in.txt`. */
export function letterOrigin(letter: DeadLetterLine, naming: InputNaming): string {
  return isRejected(letter) ? originOfRejected(letter) : originOfFailed(letter, naming);
}

function originOfRejected({ id, stage }: DeadLetterLine): string {
  const match = stage === 'sink' ? RESULT_ID.exec(id) : null;
  if (match === null) return id;
  const [, url, number] = match;
  return `result ${Number(number) + 1} for ${url}`;
}

function originOfFailed(letter: DeadLetterLine, { sources, stages }: InputNaming): string {
  if (letter.offset !== undefined) return letter.offset;
  if (letter.source === undefined && isOfEnd(letter)) return 'a result at the end of the input';
  const [, file, number, derivation] = RECORD_ID.exec(letter.source ?? letter.id) ?? [];
  const isTaskLetter = file === `${letter.stage}[${letter.task}]`; // see `taskLetterId`
  if (isTaskLetter) return `a value passed to ${letter.step ?? 'a step'}`;
  const result = resultNameOf(letter, stages);
  if (result !== null) return result;
  if (file === undefined) return letter.id;

  // A file of a folder or a pattern has another name than its source, so it may belong to any.
  const named = sources.filter((source) => source.file === file);
  const candidates = named.length > 0 ? named : sources;
  const places = new Set(candidates.map((source) => placeIn(source, Number(number))));
  const [agreed = placeIn(undefined, Number(number))] = places;
  const place = `${places.size > 1 ? `record ${Number(number) + 1}` : agreed} of ${file}`;
  return derivation ? `a record derived from ${place}` : place;
}

/** Such as `line 5`, for the record with this number from 0. */
function placeIn(source: InputNaming['sources'][number] | undefined, number: number): string {
  const { format = 'lines', skip = 0 } = source ?? {};
  const skipped = format === 'lines' && skip !== 'auto' ? skip : 0;
  const unit = format === 'lines' && hasLines(source) ? 'line' : 'record';
  return `${unit} ${number + 1 + skipped}`;
}

/** Why it failed: its trace, or the cause where there is none, as for a key that a record lacks. */
export function causeLines(letter: DeadLetterLine): string[] {
  return letter.trace.trim() === '' ? [causeOf(letter)] : traceLines(letter);
}

/** The end of the trace, with the start of a long message. Frames of libraries are left out if the script has any. */
export function traceLines(letter: DeadLetterLine): string[] {
  const lines = readableTrace(letter.trace).trimEnd().split('\n');
  const at = causeIndex(lines, letter);
  const cause = causeOf(letter);
  if (lines[at] !== '' && cause.startsWith(`${lines[at]} (`)) lines[at] = cause; // it has a remedy
  if (lines.length > at + MESSAGE_LINES_MAX)
    lines.splice(at + MESSAGE_LINES_MAX, lines.length, '...');
  const hasOwnFrames = lines.some((line) => FRAME.test(line) && !LIBRARY.test(line));
  let inLibrary = false;
  const kept = lines.filter((line) => {
    if (FRAME.test(line)) inLibrary = hasOwnFrames && LIBRARY.test(line);
    else if (!line.startsWith('    ')) inLibrary = false;
    return !inLibrary && line.trim() !== '';
  });
  return kept.slice(-TRACE_LINES_MAX).map((line) => truncate(line, CAUSE_CHARS_MAX));
}
