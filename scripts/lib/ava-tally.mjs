/**
 * Counts ava's events (see ava-config.mjs).
 *
 * 1. Only a `test-passed` event is a pass. Every other selected test is a skip or a failure, and each
 *    uncaught exception, failed hook, timeout or file without tests is a failure.
 * 2. No `end` event, an exit code that contradicts the count, or no test at all: one failure more.
 * 3. Each `expected` file in which no test was selected is a failure.
 * 4. A `test.failing` is a skip, and so is each test of an `expected` file that a `test.only` excludes.
 */
import { existsSync, readFileSync } from 'node:fs';
import { relative } from 'node:path';
import { untagTitle } from './grouped-titles.mjs';
import { root } from './setup.mjs';

/** Events that are failures by themselves, and what to call them. */
const troubles = {
  'hook-failed': 'hook failed',
  'uncaught-exception': 'uncaught exception',
  'unhandled-rejection': 'unhandled rejection',
  'internal-error': 'internal error in ava',
  'shared-worker-error': 'shared worker failed',
  'missing-ava-import': 'no tests in the file',
  'process-exit': 'process.exit() was called',
  'worker-failed': 'the test process failed',
  timeout: 'timed out',
  interrupt: 'interrupted',
};

const MESSAGE_CHARS_MAX = 500;

/** How test/helpers/skip.ts puts the reason into the title. */
const SKIPPED = /^(.*?) \(skipped: (.*)\)$/s;

/** The events that a run has written to the file `path`. */
export function readEvents(path) {
  const text = existsSync(path) ? readFileSync(path, 'utf8') : '';
  const lines = text.split('\n').filter(isWhole);
  return lines.map((line) => JSON.parse(line));
}

/** The last line may have been cut off by a kill. */
function isWhole(line) {
  return line.endsWith('}');
}

/** `{ passed, failed, failures, skips, summary }` of a list of events; a skip is `{ name, reason }`. */
export function tallyOf(events, ended, expected = []) {
  const missing = new Set(expected);
  const unselected = new Map();
  const waiting = new Map();
  const failures = [];
  const folders = new Map();
  const skips = [];
  let passed = 0;
  for (const event of events) {
    const { file = fileOf(event), title } = untagTitle(event.title ?? '');
    const name = `${file} › ${title}`;
    if (event.type === 'declared-test' && expected.includes(file)) {
      unselected.set(name, file);
    } else if (event.type === 'selected-test') {
      missing.delete(file);
      unselected.delete(name);
      if (event.skip || event.todo) skips.push(skipOf(name));
      else waiting.set(name, name);
    } else if (event.type === 'test-passed' && event.knownFailing) {
      waiting.delete(name);
      skips.push({ name, reason: 'marked with test.failing' });
    } else if (event.type === 'test-passed') {
      waiting.delete(name);
      passed += 1;
      countIn(folders, file);
    } else if (event.type === 'test-failed') {
      countIn(folders, file);
      if (event.message) waiting.set(name, `${name}: ${excerpt(event.message)}`);
    } else if (event.type in troubles) {
      failures.push(`${processOf(event, events)}: ${troubles[event.type]}`);
    }
  }
  for (const [name, file] of unselected) {
    if (!missing.has(file)) skips.push({ name, reason: 'excluded by test.only' });
  }
  failures.push(
    ...waiting.values(),
    ...[...missing].map((file) => `${file}: none of its tests ran`),
  );
  failures.push(...contradictions(events, ended, passed + skips.length, failures.length));
  const parts = [...folders].sort().map(([folder, count]) => `${folder} ${count}`);
  return { passed, failed: failures.length, failures, skips, summary: parts.join(', ') || 'none' };
}

/** A CI service may show only the last lines of a run. A message is often a job's stderr, which ends with the cause. */
function excerpt(message) {
  return message.trim().replaceAll(/\s+/g, ' ').slice(-MESSAGE_CHARS_MAX);
}

/** The summary counts the tests that ran, by their folder. */
function countIn(folders, file) {
  const folder = file.split('/').slice(1, -1)[0] ?? 'rules';
  folders.set(folder, (folders.get(folder) ?? 0) + 1);
}

/** The last lines of `npm test` and its exit code. With `skipsFail`, a skip counts as a failure. */
export function verdictOf({ passed, failures, skips }, skipsFail) {
  const reasons = skips.map(({ name, reason }) => `${name}: ${reason}`);
  const skipped = skipsFail ? [] : reasons;
  const refused = skipsFail ? reasons.map((skip) => `${skip} (this run allows no skips)`) : [];
  const failed = [...failures, ...refused];
  const lines = [
    ...skipped.map((skip) => `skipped: ${skip}`),
    ...failed.map((failure) => `failed: ${failure}`),
    `${passed} passed, ${failed.length} failed, ${skipped.length} skipped`,
  ];
  return { lines, code: failed.length === 0 ? 0 : 1 };
}

function skipOf(text) {
  const [, name = text, reason = 'no reason given'] = SKIPPED.exec(text) ?? [];
  return { name, reason };
}

/** The files whose tests ran in the process of an event. */
export function processOf({ testFile }, events) {
  const own = events.filter((event) => event.testFile === testFile);
  const files = own.flatMap(({ title = '' }) => untagTitle(title).file ?? []);
  return [...new Set([fileOf({ testFile }), ...files])].join(' + ');
}

function contradictions(events, { code, signal }, others, failed) {
  const outcome = signal ?? `exit code ${code}`;
  if (!events.some(({ type }) => type === 'end'))
    return [`ava ended before the run was complete (${outcome})`];
  if (others === 0 && failed === 0) return ['no test was run'];
  if (code !== 0 && failed === 0) return [`ava failed without a failed test (${outcome})`];
  return [];
}

function fileOf({ testFile }) {
  return testFile === undefined ? 'ava' : relative(root, testFile);
}
