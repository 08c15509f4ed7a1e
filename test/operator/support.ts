import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { ExecutionContext } from 'ava';
import { seededRandom, silentLog, systemClock } from '../../src/core/index.ts';
import {
  type BatchAnswer,
  bundledOperators,
  type InputBatch,
  type LastAnswer,
  type Operator,
  type OperatorCommand,
  type OperatorEvent,
  type OperatorPoolOptions,
  openOperator,
  type ResolveOptions,
  resolveOperator,
} from '../../src/operator/index.ts';

export const FIXTURES = fileURLToPath(new URL('../fixtures/operators', import.meta.url));
const written = mkdtempSync(join(tmpdir(), 'rainstorm-operator-test-'));
process.once('exit', () => rmSync(written, { recursive: true, force: true }));
export const BUNDLED = bundledOperators(written);

/** A directory that is removed after the test. */
export function scratch(t: ExecutionContext): string {
  const directory = mkdtempSync(join(tmpdir(), 'rainstorm-operator-test-'));
  t.teardown(() => rmSync(directory, { recursive: true, force: true }));
  return directory;
}

/** The command for a fixture or a bundled operator. */
export function commandOf(
  run: string,
  args: readonly string[] = [],
  more: Partial<Pick<ResolveOptions, 'shim' | 'env' | 'cwd' | 'protocol' | 'type'>> = {},
): Promise<OperatorCommand> {
  const hostEnv = process.env;
  return resolveOperator({ run, args, baseDirs: [FIXTURES], bundled: BUNDLED, hostEnv, ...more });
}

type PoolSettings = Partial<Omit<OperatorPoolOptions, 'command'>>;

/** A pool that is killed after the test, and the list of its events. */
export function poolOf(
  t: ExecutionContext,
  command: OperatorCommand,
  settings: PoolSettings = {},
): { pool: Operator; events: OperatorEvent[] } {
  const events: OperatorEvent[] = [];
  const pool = openOperator({
    command,
    clock: systemClock,
    random: seededRandom(1),
    logger: silentLog,
    onEvent: (event) => events.push(event),
    ...settings,
  });
  t.teardown(() => pool.kill());
  return { pool, events };
}

/**
 * Time that passes as operators say in their log: `60 s pass`. One that hangs says so again and again. So its deadline is
 * soon over, and that of the others is none that a busy machine could miss.
 */
export function scriptedTime(): Required<Pick<PoolSettings, 'clock' | 'log'>> {
  let scriptedMs = 0;
  const write = (bytes: Uint8Array): void => {
    const reported = Buffer.from(bytes)
      .toString()
      .matchAll(/(\d+) s pass/g);
    for (const [, seconds] of reported) scriptedMs += 1000 * Number(seconds);
  };
  return { clock: { ...systemClock, now: () => systemClock.now() + scriptedMs }, log: { write } };
}

/** A started pool for a fixture or a bundled operator. */
export async function startPool(
  t: ExecutionContext,
  run: string,
  settings: PoolSettings & { args?: readonly string[]; shim?: boolean } = {},
): Promise<{ pool: Operator; events: OperatorEvent[] }> {
  const { args, shim, ...rest } = settings;
  const command = await commandOf(run, args ?? [], { shim: shim ?? true });
  const made = poolOf(t, command, rest);
  await made.pool.start();
  return made;
}

/** A batch with these values; keys are `k<first>`, `k<first + 1>`, ... */
export function batchOf(values: readonly (string | Uint8Array)[], first = 0): InputBatch {
  const parts = values.map((value, i) =>
    Buffer.concat([Buffer.from(`key: k${first + i}\nvalue: `), Buffer.from(value), LF]),
  );
  return { text: Buffer.concat(parts), count: values.length };
}

/** A batch for a Unix filter. */
export function linesOf(values: readonly (string | Uint8Array)[]): InputBatch {
  const lines = values.flatMap((value) => [Buffer.from(value), LF]);
  return { text: Buffer.concat(lines), count: values.length };
}

const LF = Buffer.from('\n');

/** What identity answers to `batchOf(values, first)`, `null` standing for `filter`. */
export function forwarded(values: readonly (string | null)[], first = 0): string {
  return values
    .map((value, i) =>
      value === null ? 'filter\n' : `forward\nkey: k${first + i}\nvalue: ${value}\n`,
    )
    .join('');
}

/** Submits a batch and puts the parts of its answer together; `took` sees each when it is given. */
export async function submit(
  pool: Operator,
  batch: InputBatch,
  took: (part: BatchAnswer, from: number) => void = () => {},
): Promise<BatchAnswer> {
  const parts: BatchAnswer[] = [];
  let count = 0;
  for (let next: Promise<BatchAnswer> | null = pool.submit(batch); next !== null;) {
    const part: BatchAnswer = await next;
    took(part, count);
    parts.push(part);
    count += part.count;
    next = part.rest;
  }
  const answers = Buffer.concat(parts.map((part) => part.answers));
  return { count, answers, dead: parts.flatMap(({ dead }) => dead), rest: null };
}

/** Submits batches of `size` values and returns the answers, in order. */
export async function through(
  pool: Operator,
  values: readonly string[],
  size: number,
): Promise<BatchAnswer[]> {
  const open: Promise<BatchAnswer>[] = [];
  for (let at = 0; at < values.length; at += size) {
    open.push(submit(pool, batchOf(values.slice(at, at + size), at)));
  }
  return Promise.all(open);
}

export function textOf(answers: readonly BatchAnswer[]): string {
  return Buffer.concat(answers.map((each) => each.answers)).toString('utf8');
}

/** The tuples of a last answer. */
export function lastTextOf({ outputs }: LastAnswer): string {
  return Buffer.concat(outputs.map(({ answers }) => answers)).toString('utf8');
}

export function numbers(count: number): string[] {
  return Array.from({ length: count }, (_, i) => `v${i}`);
}
