/** Which pairs of the main values the table must cover. README.md explains the exclusions. */
import type { Combination } from './combination.ts';

const KINDS = ['sql', 'py', 'step'];
const SOURCES = ['bounded', 'followed', 'gone', 'stdin'];
const FILES = ['stdout', 'file', 'keyed-file'];
const SINKS = [...FILES, 'table', 'appended', 'upserted', 'user'];
const STATES = ['none', 'finished', 'suspended', 'failed', 'running'];
/** A change and a command count as one value. */
const ACTIONS = [
  ['-', 'run'],
  ['-', 'run --restart'],
  ['-', 'run --overwrite'],
  ['-', 'run --from --restart'],
  ['-', 'update --rebuild'],
  ['query', 'run'],
  ['query', 'update'],
  ['query', 'update --overwrite'],
  ['query', 'update --drop-state'],
  ['query', 'retry'],
  ['step', 'run'],
  ['step', 'update'],
  ['step', 'update --keep-state'],
  ['step', 'retry'],
];

function isPossible({ kind, source, sink, state, change, command }: Combination): boolean {
  if (change === 'step' && kind !== 'step') return false;
  if (source === 'bounded' && (state === 'running' || state === 'failed')) return false;
  const writesAtEnd = source === 'stdin' && (sink === 'table' || sink === 'appended');
  if (state === 'failed' && (FILES.includes(sink) || writesAtEnd)) return false;
  const needsJob = source === 'gone' || change !== '-' || !command.startsWith('run');
  if (state === 'none' && needsJob) return false;
  const hasSavepoint = /followed|gone/.test(source) && state !== 'none' && state !== 'finished';
  return hasSavepoint || !command.includes('--from');
}

function* product(): Generator<Combination> {
  for (const kind of KINDS)
    for (const source of SOURCES)
      for (const sink of SINKS)
        for (const state of STATES)
          for (const [change, command] of ACTIONS)
            yield { kind, source, sink, state, change, command };
}

function pairsOf({ kind, source, sink, state, change, command }: Combination): string[] {
  const values = [kind, source, sink, state, `${change} ${command}`];
  return values.flatMap((first, i) => values.slice(i + 1).map((second) => `${first} + ${second}`));
}

export function uncoveredPairs(combinations: readonly Combination[]): string[] {
  const possible = new Set([...product()].filter(isPossible).flatMap(pairsOf));
  return [...possible.difference(new Set(combinations.flatMap(pairsOf)))];
}
