/**
 * `npm run soak:upgrade [-- OLD [NEW [SCENARIO]]]`: rolling upgrades under load, with `rainstorm up`
 * and a real SSH server on loopback. OLD is the executable of commit 67db2d49 or d6f554d; the former is
 * built from the Git history unless one is given. NEW defaults to bin/rainstorm, which `npm run package` builds.
 */
import { join, resolve } from 'node:path';
import { run } from './lib/children.mjs';
import { buildRelease } from './lib/releases.mjs';
import { environment, root, setUp, withComplaints } from './lib/setup.mjs';

await withComplaints(async () => {
  await setUp();
  const [old = buildRelease('67db2d49'), current = join(root, 'bin', 'rainstorm'), only = ''] =
    process.argv.slice(2);
  const series = join('test', 'provision', 'upgrade-under-load.ts');
  const { code } = await run('node', [series, resolve(old), resolve(current), only], {
    cwd: root,
    env: environment({}),
    onText: (text) => process.stdout.write(text),
  });
  return code;
});
