/**
 * Divides a fault into the parts that are printed on separate lines.
 *
 * 1. A template is `problem; remedy; remedy`. It is divided before its parameters are filled in,
 *    so a semicolon in a name or a value divides nothing.
 * 2. A name with a line break stays on one line. Only the parameters in `MULTILINE` add lines.
 * 3. A parameter in `MESSAGES` outside parentheses is a message of its own, which may have a
 *    remedy and a place too. So is each item of a list. `message-clauses.ts` has their grammar.
 * 4. If a Python exception has kept a script from starting, that is the headline, and its remedies are the hints.
 */
import { type Fault, type FaultCode, withoutFullStop } from './errors.ts';
import { faultTable } from './fault-table.ts';
import { type ClauseOptions, messageClauses, takePlace } from './message-clauses.ts';

export interface FaultLine {
  /** A detail is an item of a list, or a line of a traceback or of an excerpt. */
  readonly kind: 'detail' | 'remedy';
  readonly text: string;
}

export interface FaultParts {
  readonly headline: string;
  /** The position in the user's code, such as `app.sql:2:11`. */
  readonly place: string | null;
  readonly lines: readonly FaultLine[];
}

const MESSAGES = ['problem', 'reason', 'orFromNow'];
const MESSAGE_LISTS = ['obstacles', 'also'];
const MULTILINE = [
  ...MESSAGES,
  ...MESSAGE_LISTS,
  ...['problems', 'trace', 'excerpt', 'change', 'obstacle', 'needs', 'why', 'how', 'form'],
];
const LIST_ITEM = /^(?:- |also, )/;
const PLACEHOLDER = /\{(\w+)\}/;
/** The parameter `position` is a suffix of the message: ` (app.sql:2:11)`. */
const POSITION = /^ \((.*)\)$/s;

/** The messages of these faults may come from the SQL compiler, which writes sentences. */
const WITH_SENTENCES: readonly string[] = [
  'GRAPH_UNSUPPORTED',
  'JOB_FAILED',
  'OPERATOR_GRAPH_REFUSED',
  'QUERY_UNAVAILABLE',
  'QUERY_UNREADABLE',
] satisfies FaultCode[];
/** Each line of their `problems` is a message, which begins with its place in the file `path`. */
const WITH_MISTAKES: readonly FaultCode[] = ['HOSTS_INVALID', 'JOB_FILE_INVALID'];
/** What follows the path in such a line: `:3:1: invalid YAML`. */
const MISTAKE = /^((?::\d+)+): (.*)$/s;
const PYTHON_FRAME = / {2}File "(?:.*\/)?(.*)", line (\d+)/g;
/** In a quoted traceback, the first line without indentation after a frame. */
const PYTHON_EXCEPTION = /^ {2}\| {3}File ".*\n(?: {2}\| {3}.*\n)* {2}\| (\S.*)/gm;

/** @param verbatim text of the user's that is never divided, such as the words of the command */
export function faultParts(error: Fault, verbatim: readonly string[] = []): FaultParts {
  const { code } = error;
  const { place, parameters } = withoutPlace(error);
  const raised = code === 'OPERATOR_START_FAILED' ? exceptionParts(parameters) : null;
  if (raised !== null) return { ...raised, place };
  const options = { verbatim, hasSentences: WITH_SENTENCES.includes(code) };
  const clauses = messageClauses(`${faultTable[code].says}{releases}{also}`);
  const all: FaultLine[] = [];
  for (const [index, clause] of clauses.entries()) {
    all.push({ kind: 'remedy', text: '' });
    // Literal text and the names of parameters alternate.
    const pieces = clause.split(PLACEHOLDER);
    append(all, plainLines(pieces[0]));
    for (let at = 1; at < pieces.length; at += 2) {
      const [before, name, after] = pieces.slice(at - 1, at + 2);
      const precedesRemedy = index < clauses.length - 1 && at === pieces.length - 2 && after === '';
      const given = String(parameters[name] ?? '');
      const value = precedesRemedy ? withoutFullStop(given) : given;
      const isAside = before.endsWith('(') || after.startsWith(')');
      if (name === 'problems' && WITH_MISTAKES.includes(code))
        append(
          all,
          value.split('\n').flatMap((line) => clauseLines(line, options)),
        );
      else append(all, parameterLines(name, value, { isAside, ...options }));
      append(all, plainLines(after));
    }
  }
  const [first, ...lines] = all;
  return { headline: first.text, place, lines };
}

/** The parts for a script that an uncaught Python exception has ended, or else null. */
function exceptionParts({
  operator,
  how,
  trace,
  releases = '',
  also = '',
}: Fault['parameters']): Omit<FaultParts, 'place'> | null {
  // Any other ending, or an addition to the message, says something that the exception does not.
  if (how !== 'exited with 1' || releases !== '' || also !== '') return null;
  const exception = [...String(trace).matchAll(PYTHON_EXCEPTION)].at(-1)?.[1];
  if (exception === undefined) return null;
  const [problem, ...remedies] = clauseLines(exception, {});
  // The hints have the rest of the message.
  const [, ...traceLines] = plainLines(String(trace).replace(exception, () => problem.text));
  return {
    headline: `${operator} did not start: ${problem.text}`,
    lines: [...remedies, ...traceLines],
  };
}

/** For a fault of which only the code and the message are known, such as an obstacle of a dry run. */
export function messageParts({ code, message }: { code: string; message: string }): FaultParts {
  const { place, rest } = takePlace(message);
  const options = { hasSentences: WITH_SENTENCES.includes(code) };
  const [first, ...lines] = plainLines(rest).flatMap((line, index) =>
    index === 0 || LIST_ITEM.test(line.text) ? clauseLines(line.text, options) : [line],
  );
  return { headline: first.text, place, lines };
}

/** Takes the place out of the parameter that has it. Several mistakes in a file each keep theirs. */
function withoutPlace({ code, parameters }: Fault): {
  place: string | null;
  parameters: Fault['parameters'];
} {
  const position = POSITION.exec(String(parameters.position ?? ''));
  if (position !== null) return { place: position[1], parameters };
  if (code === 'OPERATOR_START_FAILED')
    return {
      place: placeInTraceback(String(parameters.trace), String(parameters.operator)),
      parameters,
    };
  if (WITH_MISTAKES.includes(code)) {
    const [path, problems] = [String(parameters.path), String(parameters.problems)];
    const only = problems.startsWith(path) ? MISTAKE.exec(problems.slice(path.length)) : null;
    if (only !== null)
      return { place: path + only[1], parameters: { ...parameters, problems: only[2] } };
  }
  for (const name of [...MESSAGES, 'excerpt']) {
    const { place, rest } = takePlace(String(parameters[name] ?? ''));
    if (place !== null) return { place, parameters: { ...parameters, [name]: rest } };
  }
  return { place: null, parameters };
}

/** The innermost frame that is in `script`. */
function placeInTraceback(trace: string, script: string): string | null {
  const frame = [...trace.matchAll(PYTHON_FRAME)].findLast(([, file]) => file === script);
  return frame === undefined ? null : `${script}:${frame[2]}`;
}

function parameterLines(
  name: string,
  value: string,
  { isAside, ...options }: ClauseOptions & { isAside: boolean },
): FaultLine[] {
  if (!MULTILINE.includes(name)) return [{ kind: 'detail', text: value }];
  return plainLines(value).flatMap((line, index) => {
    const isMessage = MESSAGES.includes(name) && index === 0 && !isAside;
    const isItem = MESSAGE_LISTS.includes(name) && LIST_ITEM.test(line.text);
    return isMessage || isItem ? clauseLines(line.text, options) : [line];
  });
}

function clauseLines(line: string, options: ClauseOptions): FaultLine[] {
  return messageClauses(line, options).map((text, index) => ({
    kind: index === 0 ? 'detail' : 'remedy',
    text,
  }));
}

function plainLines(text: string): FaultLine[] {
  return text.split('\n').map((line) => ({ kind: 'detail', text: line }));
}

/** The first of the added lines continues the last of `lines`. */
function append(lines: FaultLine[], [first, ...others]: readonly FaultLine[]): void {
  const { kind, text } = lines[lines.length - 1];
  lines.splice(-1, 1, { kind, text: text + first.text }, ...others);
}
