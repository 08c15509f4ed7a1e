/**
 * Completes `errors.md` from the fault table, so that the manual cannot fall behind the messages.
 * A section of that page explains related errors, and ends with the paragraph "Codes: `A`, `B`."
 */
import { type FaultCode, faultTable, messageClauses } from '../core/index.ts';

const PARAMETER = /\{(\w+)\}/g;
/** Parameters that only add an optional remedy or an excerpt. */
const ADDITION = /\{(?:or[A-Z]\w+|needs|owner|guess|excerpt|difference|why)\}|(?<! )\{trace\}/g;
const SECTION = /^### (.+)\n\n([\s\S]*?)\n\nCodes: ([^.]+)\.$/gm;

export interface ErrorSection {
  readonly title: string;
  readonly explanation: string;
  readonly codes: readonly string[];
}

export function isErrorCode(word: string): word is FaultCode {
  return Object.hasOwn(faultTable, word);
}

export function errorSections(page: string): ErrorSection[] {
  return [...page.matchAll(SECTION)].map(([, title, explanation, codes]) => ({
    title,
    explanation,
    codes: codes.match(/\w+/g) ?? [],
  }));
}

/** The Markdown that `rainstorm help CODE` prints. @param page the text of `errors.md` */
export function errorPage(code: FaultCode, page: string): string {
  const [problem, ...remedies] = messageClauses(messageOf(code));
  const sections = errorSections(page).filter(({ codes }) => codes.includes(code));
  return [
    `# ${code}`,
    problem,
    remedies.map((remedy) => `- ${remedy}`).join('\n'),
    `A command that ends with this error exits with ${faultTable[code].exit}.`,
    ...sections.map(({ title, explanation }) => `## ${title}\n\n${explanation}`),
  ].join('\n\n');
}

/** The table of all codes, which ends the page. */
export function errorList(): string {
  const lines = ['| Code | Exit | Message |', '|---|---|---|'];
  for (const code of Object.keys(faultTable).filter(isErrorCode).sort()) {
    const message = messageOf(code).replaceAll('|', '\\|');
    lines.push(`| \`${code}\` | ${faultTable[code].exit} | ${message} |`);
  }
  return `${lines.join('\n')}\n`;
}

function messageOf(code: FaultCode): string {
  return faultTable[code].says
    .replace(ADDITION, '')
    .replace(PARAMETER, '<$1>')
    .replace(/\s+/g, ' ');
}
