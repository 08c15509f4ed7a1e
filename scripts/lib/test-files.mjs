/** Turns the arguments of `npm test` into a list of test files. */
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { Complaint, root } from './setup.mjs';
import { DEFAULT_TIERS, isTestFile, TIERS, tierOf } from './test-tiers.mjs';

const SHARD = '--shard=';
const ISOLATE = '--isolate';

/** Every test file, relative to the project. */
export function allTestFiles() {
  const names = readdirSync(join(root, 'test'), { recursive: true });
  return names
    .filter(isTestFile)
    .map((name) => `test/${name}`)
    .sort();
}

/**
 * Returns `{ files, runsLint, isIsolated, avaFlags }`. A word is `all`, `lint`, a tier or part of a path.
 * @throws Complaint when a word matches no file, or the shard is invalid
 */
export function selectTests(args, allFiles = allTestFiles()) {
  const flags = args.filter((arg) => arg.startsWith('-'));
  const givenWords = args.filter((arg) => !arg.startsWith('-'));
  const words = givenWords.length > 0 ? givenWords : ['lint', ...DEFAULT_TIERS];
  const matching = new Set(words.flatMap((word) => filesOf(word, allFiles)));
  const shard = parseShard(flags.findLast((flag) => flag.startsWith(SHARD)) ?? `${SHARD}1/1`);
  return {
    files: filesOfShard([...matching].sort(), shard),
    runsLint: shard.index === 1 && (words.includes('lint') || words.includes('all')),
    isIsolated: flags.includes(ISOLATE),
    avaFlags: flags.filter((flag) => flag !== ISOLATE && !flag.startsWith(SHARD)),
  };
}

function filesOf(word, files) {
  if (word === 'lint') return [];
  if (word === 'all') return files;
  if (Object.hasOwn(TIERS, word)) return files.filter((file) => tierOf(file) === word);
  const matching = files.filter((file) => file.includes(word.replace(/^\.\//, '')));
  if (matching.length > 0) return matching;
  const names = ['all', 'lint', ...Object.keys(TIERS)].join(', ');
  throw new Complaint(
    `no test file has ${JSON.stringify(word)} in its path; pass part of a path, such as test/core, or one of ${names}`,
  );
}

function parseShard(flag) {
  const [, index, count] = (/=(\d+)\/(\d+)$/.exec(flag) ?? []).map(Number);
  if (index >= 1 && index <= count) return { index, count };
  throw new Complaint(`${flag} is not a shard; the second of three machines passes ${SHARD}2/3`);
}

/** Round-robin within each tier, so that every shard gets a similar share of the costly tiers. */
function filesOfShard(files, { index, count }) {
  const byTier = Object.keys(TIERS).flatMap((tier) => filesOf(tier, files));
  return byTier.filter((_, position) => position % count === index - 1);
}
