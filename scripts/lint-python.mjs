/** `npm run lint:python [-- --fix]`: the Ruff and mypy gates of `npm test` on their own. */
import { spawnSync } from 'node:child_process';
import { filesToCheck, pythonChecks } from './lib/python-checks.mjs';
import { environment, root, setUp, withComplaints } from './lib/setup.mjs';

await withComplaints(async () => {
  await setUp();
  const checks = pythonChecks(filesToCheck(root), { fix: process.argv.includes('--fix') });
  const failed = checks.filter(({ name, command, args, env }) => {
    console.log(name);
    const options = { cwd: root, env: environment(env), stdio: 'inherit' };
    return spawnSync(command, args, options).status !== 0;
  });
  return failed.length === 0 ? 0 : 1;
});
