/**
 * Unit test files that share a process. One of their own takes half a second of processor time more:
 * to start, to load `src` and to run all of it slowly at first.
 *
 * Only files that leave the process as it was. Those of a folder are loaded by the first of them, and
 * one begins when the one before has ended (grouped-tests.mjs).
 */
import { readFileSync } from 'node:fs';
import { join, relative, sep } from 'node:path';
import { root } from './setup.mjs';
import { tierOf } from './test-tiers.mjs';

/** What a file has that reaches beyond its own tests, or imports tests from other files. */
const NEEDS_A_PROCESS =
  /\b(?:setFlagsFromString|memoryUsage|collectGarbage|Workshop|whyNoMemoryGroup)\b|process\.(?:env|chdir|on|once)\b|-cases\.ts'/;
/** The parts of ava's API that grouped-tests.mjs lacks. */
const NEEDS_AVA = /\btest\.(?:before|afterEach|failing|macro|meta|only|todo|serial\.)/;
/** Simulations and Python take long: side by side they end sooner. */
const ALONE = ['sdk', 'sim'];
/** Of one group, since no other process can help with it. */
const FILES_MAX = 8;

/** By the path of the first file of each group: the paths of the others. `files` are relative to the project. */
export function groupsOf(files) {
  const folder = join(root, 'test');
  const groups = new Map();
  for (const name of files.map((file) => relative('test', file)).sort()) {
    const [top] = name.split(sep);
    if (tierOf(name) !== 'unit' || ALONE.includes(top)) continue;
    const text = readFileSync(join(folder, name), 'utf8');
    if (NEEDS_A_PROCESS.test(text) || NEEDS_AVA.test(text)) continue;
    const made = groups.get(top) ?? [];
    const last = made.at(-1);
    const isFull = last?.length === FILES_MAX;
    if (last === undefined || isFull) groups.set(top, [...made, [join(folder, name)]]);
    else last.push(join(folder, name));
  }
  const all = [...groups.values()].flat();
  return Object.fromEntries(all.map(([first, ...others]) => [first, others]));
}
