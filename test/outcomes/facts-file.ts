/** Reads and writes `facts.txt`. README.md describes its format. */
import { createHash } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { nameOf, readTable } from './combination.ts';
import type { Recording } from './replay.ts';
import { prune } from './shapes.ts';

const FACTS = join(import.meta.dirname, 'facts.txt');
const HEADING = '# Recorded from whole jobs. Do not edit; README.md has the command.';
/** A shorter value is easier to read in place. */
const SHARED_CHARS_MIN = 72;

/** The recordings by the names of their combinations. */
export function readRecordings(): Map<string, Recording> {
  const lines = readFileSync(FACTS, 'utf8').matchAll(/^(.+?) = (.+)$/gm);
  const texts = new Map(lines.map(([, name, json]) => [name, json]));
  const expand = (name: string): string =>
    texts.get(name).replace(/"(@[\w-]+)"/g, (_, reference) => expand(reference));
  const names = texts.keys().filter((name) => !name.startsWith('@'));
  return new Map(names.map((name) => [name, JSON.parse(expand(name))]));
}

export function writeRecordings(recordings: ReadonlyMap<string, Recording>): void {
  const shared = new Map<string, string>();
  const share = (value: object, shape: string) => {
    const json = JSON.stringify(value);
    if (shape === 'recording' || shape === 'decision' || json.length < SHARED_CHARS_MIN)
      return value;
    const name = `@${shape}-${createHash('sha256').update(json).digest('hex').slice(0, 6)}`;
    if (shared.has(name) && shared.get(name) !== json)
      throw new Error(`two values are named ${name}`);
    shared.set(name, json);
    return name;
  };
  const lines = readTable()
    .map(({ combination }) => nameOf(combination))
    .filter((name) => recordings.has(name))
    .map((name) => `${name} = ${JSON.stringify(prune(recordings.get(name), 'recording', share))}`);
  const values = [...shared].map(([name, json]) => `${name} = ${json}`).sort();
  writeFileSync(FACTS, [HEADING, ...lines, '', ...values, ''].join('\n'));
}
