/**
 * Divides a fault into the parts that are printed on separate lines.
 *
 * 1. A template is `problem; remedy; remedy`. It is divided before its parameters are filled in,
 *    so a semicolon in a name or a value divides nothing.
 * 2. A name with a line break stays on one line. Only the parameters in `MULTILINE` add lines.
 * 3. A parameter in `MESSAGES` outside parentheses is a message of its own, which may have a
 *    remedy too. So is each item of `{obstacles}` and `{also}`. `message-clauses.ts` divides those.
 */
import { type Fault, withoutFullStop } from './errors.ts';
import { faultTable } from './fault-table.ts';
import { messageClauses, templateClauses } from './message-clauses.ts';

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

/** @param verbatim text of the user's that is never divided, such as the words of the command */
export function faultParts(
  { code, parameters }: Fault,
  verbatim: readonly string[] = [],
): FaultParts {
  const clauses = templateClauses(`${faultTable[code].says}{releases}{also}`);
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
      append(all, parameterLines(name, value, { isAside, verbatim }));
      append(all, plainLines(after));
    }
  }
  const [first, ...lines] = all;
  const place = POSITION.exec(String(parameters.position ?? ''))?.[1] ?? null;
  return { headline: first.text, place, lines };
}

function parameterLines(
  name: string,
  value: string,
  { isAside, verbatim }: { isAside: boolean; verbatim: readonly string[] },
): FaultLine[] {
  if (!MULTILINE.includes(name)) return [{ kind: 'detail', text: value }];
  return plainLines(value).flatMap((line, index) => {
    const isMessage = MESSAGES.includes(name) && index === 0 && !isAside;
    const isItem = MESSAGE_LISTS.includes(name) && LIST_ITEM.test(line.text);
    if (!isMessage && !isItem) return [line];
    return messageClauses(line.text, verbatim).map(
      (text, clause): FaultLine => ({ kind: clause === 0 ? 'detail' : 'remedy', text }),
    );
  });
}

function plainLines(text: string): FaultLine[] {
  return text.split('\n').map((line) => ({ kind: 'detail', text: line }));
}

/** The first of the added lines continues the last of `lines`. */
function append(lines: FaultLine[], [first, ...others]: readonly FaultLine[]): void {
  const { kind, text } = lines[lines.length - 1];
  lines.splice(-1, 1, { kind, text: text + first.text }, ...others);
}
