/** Preloaded into a process that `LiveMemoryProbe` measures: on SIGURG it collects garbage and reports what is left. */
import { renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { isMainThread } from 'node:worker_threads';

let collect = null;

function report() {
  // V8 refuses compiled code under other flags, so this one is set only after the program has loaded.
  setFlagsFromString('--expose-gc');
  collect ??= runInNewContext('gc');
  collect();
  collect(); // waits for the first collection's buffers to be freed
  const path = join(process.env.LIVE_MEMORY_FOLDER, `${process.pid}.json`);
  writeFileSync(`${path}.new`, JSON.stringify(process.memoryUsage()));
  renameSync(`${path}.new`, path);
}

if (isMainThread) process.on('SIGURG', report);
