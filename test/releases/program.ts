/** The text of a program and of its recording. README.md describes the format. */

export interface Outcome {
  readonly code: number;
  /** The lines, without their line ends. */
  readonly stdout: readonly string[];
}

export interface Command {
  readonly kind: 'command';
  readonly line: string;
  readonly recorded: Outcome;
}

export interface File {
  readonly kind: 'file';
  readonly name: string;
  readonly text: string;
}

export interface Program {
  /** The path under `programs`, without the extension. */
  readonly name: string;
  readonly description: readonly string[];
  readonly needs: readonly string[];
  readonly steps: readonly (File | Command)[];
}

/** A line that starts with a word or sign, and the lines of text that belong to it. */
interface Block {
  readonly head: string;
  value: string;
  readonly text: string[];
  code: number;
}

/** Programs name these servers, as the manual does. */
export const EXAMPLE_DATABASE = 'postgres://app@localhost/shop';
export const EXAMPLE_MYSQL = 'mysql://app@localhost/shop';
export const EXAMPLE_BROKER = 'kafka://localhost:9092';
export const EXAMPLE_REGISTRY = 'http://localhost:8081';
export const EXAMPLE_OBJECT_STORE = 'http://localhost:9000';

function blocksOf(name: string, text: string): Block[] {
  const blocks: Block[] = [];
  for (const line of text.split('\n')) {
    if (line === '') continue;
    const [head] = line.split(' ', 1);
    const value = line.slice(head.length + 1);
    if (!['|', '>', 'exit'].includes(head)) {
      blocks.push({ head, value, text: [], code: 0 });
      continue;
    }
    const block = blocks.at(-1);
    if (block === undefined) throw new Error(`${name}: "${line}" belongs to nothing`);
    if (head === '|') block.text.push(value);
    else if (head === '>') block.value += `\n${value}`;
    else block.code = Number(value);
  }
  return blocks;
}

export function parseProgram(name: string, text: string): Program {
  const description: string[] = [];
  const needs: string[] = [];
  const steps: (File | Command)[] = [];
  for (const block of blocksOf(name, text)) {
    if (block.head === '#') description.push(block.value);
    else if (block.head === 'needs') needs.push(...block.value.split(' '));
    else if (block.head === 'file') {
      steps.push({ kind: 'file', name: block.value, text: joinLines(block.text) });
    } else if (block.head === '$') {
      const recorded = { code: block.code, stdout: block.text };
      steps.push({ kind: 'command', line: block.value, recorded });
    } else throw new Error(`${name}: cannot read the line "${block.head} ${block.value}"`);
  }
  return { name, description, needs, steps };
}

export function formatProgram(program: Program): string {
  const lines = program.description.map((line) => `# ${line}`);
  if (program.needs.length > 0) lines.push(`needs ${program.needs.join(' ')}`);
  let previousKind = 'file';
  for (const step of program.steps) {
    if (step.kind === 'file' || previousKind === 'file') lines.push('');
    if (step.kind === 'file') lines.push(`file ${step.name}`, ...splitLines(step.text).map(quoted));
    else lines.push(`$ ${continued(step.line)}`, ...formatOutcome(step.recorded));
    previousKind = step.kind;
  }
  return joinLines(lines);
}

export function formatOutcome({ code, stdout }: Outcome): string[] {
  const lines = stdout.map(quoted);
  return code === 0 ? lines : [...lines, `exit ${code}`];
}

export function commandsOf(program: Program): Command[] {
  return program.steps.filter((step) => step.kind === 'command');
}

export function continued(line: string): string {
  return line.replaceAll('\n', '\n> ');
}

/** A last line without a line end is followed by a mark, as in a diff. */
export function splitLines(text: string): string[] {
  const lines = text.split('\n');
  return lines.at(-1) === '' ? lines.slice(0, -1) : [...lines, '\\ No newline at the end'];
}

function joinLines(lines: readonly string[]): string {
  return lines.map((line) => `${line}\n`).join('');
}

function quoted(line: string): string {
  return line === '' ? '|' : `| ${line}`;
}
