/** The executable for ARM, under an emulator. */
import { join } from 'node:path';
import { runnerFor } from '../../scripts/packaging/node-bases.mjs';
import { testUnless } from '../helpers/skip.ts';
import { BIN, Installation } from './installation.ts';
import { checkDemoResults, RUN_DEMO, writeDemoJob } from './jobs.ts';

const emulator = runnerFor('arm64');
const missing = emulator === null ? 'qemu-aarch64 or its libraries are not installed' : null;

testUnless(missing, 'the executable for ARM runs the demo job with exact results', async (t) => {
  const installation = new Installation(join(BIN, 'rainstorm-arm64'));
  t.teardown(() => installation.remove());
  const dir = installation.folder('demo');
  writeDemoJob(dir, { lines: 2000 });
  const { code, stderr } = await installation.startUnder(t, emulator, dir, RUN_DEMO).ended;
  t.is(code, 0, stderr);
  await checkDemoResults(t, dir);
});
