import { join } from 'node:path';
import test from 'ava';
import { startProcess } from '../helpers/processes.ts';
import { tmpDir } from '../helpers/tmp-dir.ts';

test('a process says once that its heap is full before V8 ends it', async (t) => {
  const limits = ['--max-semi-space-size=1', '--max-old-space-size=64'];
  const program = join(import.meta.dirname, 'full-heap.ts');
  const run = startProcess(t, [process.execPath, ...limits, program], { cwd: tmpDir(t) });
  await run.ended;
  t.regex(run.stderr(), /JavaScript heap out of memory/);
  t.is(run.stdout(), 'told true\n');
});
