/**
 * What `ava` is for test files that share a process (test-groups.mjs). Ava begins all tests of a process at once;
 * here those of a file wait until the file before has ended, so that none meets another file in the middle.
 *
 * 1. Within a file it is as ever: serial tests come first, one after the other, then all others side by side.
 * 2. `endFile` is called after each test file was loaded.
 * 3. Each title is tagged with the file that declares the test (grouped-titles.mjs).
 */
import { relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import { getCallSites } from 'node:util';
import test from 'ava';
import { tagTitle } from './grouped-titles.mjs';
import { root } from './setup.mjs';

/** Enough to reach the test file through the helpers that declare a test. */
const CALL_SITES = 20;

class TestFile {
  /** When the file before has ended. */
  #begins;
  #tests = [];
  #lastSerial = Promise.resolve();

  constructor(begins) {
    this.#begins = begins;
  }

  /** `body` as a test that waits for its turn. */
  add(body, isSerial) {
    const { promise: ended, resolve: end } = Promise.withResolvers();
    const before = this.#lastSerial;
    if (isSerial) this.#lastSerial = ended;
    this.#tests.push(ended);
    return async (t, ...args) => {
      t.teardown(end); // the first is called last
      await this.#begins;
      await (isSerial ? before : this.#lastSerial);
      return body(t, ...args);
    };
  }

  ended() {
    return Promise.all(this.#tests);
  }
}

let file = new TestFile(Promise.resolve());

export function endFile() {
  file = new TestFile(file.ended());
}

/** The test file on the stack: a helper may declare a test on its behalf. */
function currentFile() {
  const { scriptName } = getCallSites(CALL_SITES).find((site) =>
    site.scriptName.endsWith('.test.ts'),
  );
  return relative(root, fileURLToPath(scriptName));
}

function tagged(title) {
  return tagTitle(currentFile(), title);
}

function declare(isSerial) {
  return (title, body, ...args) => test(tagged(title), file.add(body, isSerial), ...args);
}

export default Object.assign(declare(false), {
  after: test.after,
  serial: declare(true),
  skip: (title, body) => test.skip(tagged(title), body),
});
