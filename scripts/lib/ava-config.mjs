/**
 * Ava's configuration for `npm test`: that of package.json, and each event of the run written as a
 * JSON line to the file named by RAINSTORM_TEST_EVENTS. (Ava 8.1.2's TAP reporter throws when a test
 * file calls process.exit, so its events are the one account that is always complete.)
 *
 * Each line says when it was written, `at` in seconds, and the last one of a test file how much
 * processor time its process has taken, with all children that it waited for.
 */
import { subscribe } from 'node:diagnostics_channel';
import { appendFileSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { root } from './setup.mjs';
import { probeSeconds } from './speed-probe.mjs';
import { childrenSeconds } from './system.mjs';
import { allTestFiles } from './test-files.mjs';
import { inStartOrder } from './test-order.mjs';

const description = new URL('../../package.json', import.meta.url);
const { ava } = JSON.parse(readFileSync(description, 'utf8'));

const order = inStartOrder(allTestFiles()).map((file) => join(root, file));
const hooks = new URL('source-hooks.mjs', import.meta.url);

// A process that a test leaks may hold the test's pipes. Ava would wait for it, even beyond its timeout.
subscribe('child_process', ({ process: worker }) => {
  worker.once('exit', () => {
    worker.stdout?.unref();
    worker.stderr?.unref();
  });
});

export default {
  ...ava,
  // Otherwise ava splits each shard again where a CI service sets variables such as CI_NODE_TOTAL.
  utilizeParallelBuilds: false,
  // V8 would shrink the heap with several full collections whenever a test waits.
  nodeArguments: ['--no-memory-reducer', `--import=${hooks.href}`],
  sortTestFiles: (a, b) => order.indexOf(a) - order.indexOf(b),
  nonSemVerExperiments: { observeRunsFromConfig: true },
  observeRun({ events }) {
    record(events, process.env.RAINSTORM_TEST_EVENTS);
  },
};

async function record(events, path) {
  let before = childrenSeconds();
  for await (const event of events) {
    if (event.type === 'stats') continue;
    const line = { ...outline(event), at: performance.now() / 1000 };
    if (event.type === 'worker-finished' || event.type === 'worker-failed') {
      const seconds = childrenSeconds();
      line.processorSeconds = seconds - before;
      before = seconds;
      line.probeSeconds = probeSeconds();
    }
    appendFileSync(path, `${JSON.stringify(line)}\n`);
  }
}

/** What the tally needs of an event. */
function outline(event) {
  const { type, testFile, title, skip, todo, knownFailing, duration, err } = event;
  return { type, testFile, title, skip, todo, knownFailing, duration, message: err?.message };
}
