/** Counts the processes that a test process starts itself, for the table of costs (test-costs.mjs). */
import childProcess from 'node:child_process';
import { subscribe } from 'node:diagnostics_channel';
import { appendFileSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';

/** Adds an event for `testFile` to the events of the run when this process exits. */
export function countProcessStarts(testFile) {
  const events = process.env.RAINSTORM_TEST_EVENTS;
  let starts = 0;
  subscribe('child_process', () => {
    starts += 1;
  });
  // The channel does not report synchronous calls.
  for (const name of ['spawnSync', 'execFileSync', 'execSync']) {
    const original = childProcess[name];
    childProcess[name] = (...args) => {
      starts += 1;
      return original(...args);
    };
  }
  syncBuiltinESMExports();
  process.once('exit', () => {
    appendFileSync(events, `${JSON.stringify({ type: 'process-starts', testFile, starts })}\n`);
  });
}
