/** Parses the SQL cases of this folder. README.md describes their format. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

type Step = { readonly kind: 'batch'; readonly rows: string[] } | { readonly kind: 'restart' };

/** One job of a case. */
export interface Run {
  readonly query: string;
  readonly source: string;
  /** The header, or null for JSON Lines. */
  readonly csv: string | null;
  readonly types: Record<string, string>;
  readonly sample: string[];
  readonly steps: Step[];
}

type Rows = { readonly kind: 'rows'; readonly rows: string[]; readonly rejected: number };
export type Outcome = Rows | { readonly kind: 'error' | 'crash'; readonly message: string };
export type Expected = Rows | { readonly kind: 'error'; readonly pattern: RegExp };

export interface Case {
  readonly name: string;
  readonly runs: Run[];
  readonly expected: Expected;
  readonly isReplayed: boolean;
}

interface Directive {
  readonly word: string;
  readonly value: string;
}

const DIRECTIVE = /^(?:(query|source|csv|types|sample|anywhere|batch) (.+)|(restart|replay))$/;
const SOURCES = ['followed', 'bounded', 'pipe'];

/** The name of each case begins with that of its file. */
export function allCases(): Case[] {
  const files = readdirSync(import.meta.dirname).filter((file) => file.endsWith('.cases'));
  return files.sort().flatMap((file) => {
    const cases = parseCases(readFileSync(join(import.meta.dirname, file), 'utf8'));
    return cases.map((sqlCase) => ({ ...sqlCase, name: `${file}: ${sqlCase.name}` }));
  });
}

export function parseCases(text: string): Case[] {
  const blocks = text
    .replaceAll(/[ \t\r]+$/gm, '')
    .trim()
    .split(/\n{2,}/);
  return blocks.map((block) => {
    try {
      return parseCase(block.replaceAll(/\n +/g, ' ').split('\n'));
    } catch (cause) {
      throw new Error(`invalid case (${cause}):\n${block}`, { cause });
    }
  });
}

function parseCase([heading, ...lines]: string[]): Case {
  const divider = lines.indexOf('----');
  if (!heading.startsWith('# ') || divider < 0) {
    throw new Error('a case needs a name and one line of ----');
  }
  const directives = lines.slice(0, divider).map(parseDirective);
  checkOrder(directives.map(({ word }) => word));
  return {
    name: heading.slice('# '.length),
    runs: runsOf(directives),
    expected: parseExpected(lines.slice(divider + 1)),
    isReplayed: directives.some(({ word }) => word === 'replay'),
  };
}

function parseDirective(line: string): Directive {
  const match = DIRECTIVE.exec(line);
  if (match === null) throw new Error(`unknown directive: ${line}`);
  return { word: match[1] ?? match[3], value: match[2] ?? '' };
}

/** Refuses directives that would be ignored, or would not run in the order in which they are written. */
function checkOrder(words: string[]): void {
  for (const word of ['csv', 'types']) {
    if (words.indexOf(word) !== words.lastIndexOf(word)) throw new Error(`${word} is repeated`);
  }
  const firstStep = words.findIndex((word) => word === 'batch' || word === 'restart');
  const lastSample = words.findLastIndex((word) => word === 'sample' || word === 'anywhere');
  if (firstStep >= 0 && lastSample > firstStep) {
    throw new Error(`${words[lastSample]} must come before ${words[firstStep]}`);
  }
}

function runsOf(directives: Directive[]): Run[] {
  const queries = valuesOf(directives, 'query');
  if (queries.length === 0) throw new Error('the case has no query');
  const sources = (valuesOf(directives, 'source').join(' ') || 'followed').split(' ');
  const csv = valuesOf(directives, 'csv').at(0) ?? null;
  const types = JSON.parse(valuesOf(directives, 'types').at(0) ?? '{}');
  const runs: Run[] = [];
  for (const query of queries) {
    for (const source of sources) {
      if (!SOURCES.includes(source)) throw new Error(`unknown source: ${source}`);
      for (const input of inputsOf(directives)) runs.push({ query, source, csv, types, ...input });
    }
  }
  return runs;
}

/** The input for each place at which the sample may end. */
function* inputsOf(directives: Directive[]): Generator<Pick<Run, 'sample' | 'steps'>> {
  const sampled = valuesOf(directives, 'sample');
  const movable = valuesOf(directives, 'anywhere');
  const later: Step[] = [];
  for (const { word, value } of directives) {
    if (word === 'batch') later.push(batchOf(value));
    if (word === 'restart') later.push({ kind: 'restart' });
  }
  for (let end = 0; end <= movable.length; end += 1) {
    yield {
      sample: [...sampled, ...movable.slice(0, end)].flatMap(rowsOf),
      steps: [...movable.slice(end).map(batchOf), ...later],
    };
  }
}

function parseExpected(lines: string[]): Expected {
  const error = /^error (.+)$/.exec(lines.join('\n'));
  if (error !== null) return { kind: 'error', pattern: new RegExp(error[1], 's') };
  const rejected = /^rejected (\d+)$/.exec(lines.at(-1) ?? '');
  const rows = rejected === null ? lines : lines.slice(0, -1);
  for (const row of rows) JSON.parse(row);
  return { kind: 'rows', rows, rejected: Number(rejected?.[1] ?? 0) };
}

function valuesOf(directives: Directive[], wanted: string): string[] {
  return directives.filter(({ word }) => word === wanted).map(({ value }) => value);
}

function batchOf(text: string): Step {
  return { kind: 'batch', rows: rowsOf(text) };
}

function rowsOf(text: string): string[] {
  return text.split(' | ');
}
