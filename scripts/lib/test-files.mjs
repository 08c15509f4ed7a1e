/** Turns the arguments of `npm test` into a list of test files. */
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { Complaint, root } from './setup.mjs';
import { DEFAULT_TIERS, isTestFile, TIERS, tierOf } from './test-tiers.mjs';

const OWN_OPTIONS = {
  shard: { type: 'string', default: '1/1' },
  isolate: { type: 'boolean', default: false },
};
/** Listed here because ava ignores an option that it does not know. */
const AVA_OPTIONS = {
  match: { type: 'string', short: 'm' },
  concurrency: { type: 'string', short: 'c' },
  timeout: { type: 'string', short: 'T' },
  'node-arguments': { type: 'string' },
  serial: { type: 'boolean', short: 's' },
  'fail-fast': { type: 'boolean' },
  tap: { type: 'boolean', short: 't' },
  verbose: { type: 'boolean', short: 'v' },
  color: { type: 'boolean' },
  'no-color': { type: 'boolean' },
};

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
 * @throws Complaint when a word matches no file, an option is invalid, or the shard is empty
 */
export function selectTests(args, allFiles = allTestFiles()) {
  const { values, positionals, tokens } = parseArguments(args);
  const words = positionals.length > 0 ? positionals : ['lint', ...DEFAULT_TIERS];
  const matching = new Set(words.flatMap((word) => filesOf(word, allFiles)));
  const shard = parseShard(values.shard);
  const files = filesOfShard([...matching].sort(), shard);
  const runsLint = shard.index === 1 && (words.includes('lint') || words.includes('all'));
  if (files.length === 0 && !runsLint) {
    throw new Complaint(`shard ${values.shard} has nothing to run; use fewer shards`);
  }
  const avaFlags = tokens
    .filter(({ name }) => Object.hasOwn(AVA_OPTIONS, name))
    .map(({ name, value }) => (value === undefined ? `--${name}` : `--${name}=${value}`));
  return { files, runsLint, isIsolated: values.isolate, avaFlags };
}

function parseArguments(args) {
  const options = { ...OWN_OPTIONS, ...AVA_OPTIONS };
  try {
    return parseArgs({ args, options, allowPositionals: true, tokens: true });
  } catch (cause) {
    const names = Object.keys(options).map((name) => `--${name}`);
    throw new Complaint(`${cause.message}\nThe options are ${names.join(', ')}.`, { cause });
  }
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

function parseShard(text) {
  const [, index, count] = (/^(\d+)\/(\d+)$/.exec(text) ?? []).map(Number);
  if (index >= 1 && index <= count) return { index, count };
  throw new Complaint(
    `--shard=${text} is not a shard; the second of three machines passes --shard=2/3`,
  );
}

/** Round-robin within each tier, so that every shard gets a similar share of the costly tiers. */
function filesOfShard(files, { index, count }) {
  const byTier = Object.keys(TIERS).flatMap((tier) => filesOf(tier, files));
  return byTier.filter((_, position) => position % count === index - 1);
}
