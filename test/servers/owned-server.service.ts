import { spawn } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { present } from '../../src/core/index.ts';
import { freePort, postgresMissing } from '../connectors/postgres/server.ts';
import { until, untilText } from '../helpers/poll.ts';
import { testUnless } from '../helpers/skip.ts';
import { tmpDir } from '../helpers/tmp-dir.ts';

const OWNER = `import { startServer } from './owned-server.ts';
await startServer('./postgres.sh', JSON.parse(process.argv[1]));
console.log('started');
process.stdin.resume();`;

testUnless(
  postgresMissing,
  "a server stops when its owner's process group is killed",
  async (t) => {
    const options = { port: await freePort(), dir: tmpDir(t) };
    const words = ['--input-type=module', '--eval', OWNER, JSON.stringify(options)];
    const owner = spawn(process.execPath, words, { cwd: import.meta.dirname, detached: true });
    t.teardown(() => owner.kill());
    await untilText(owner.stdout, /started/, { what: 'the start of the server' });
    const isRunning = () => existsSync(join(options.dir, 'data/postmaster.pid'));
    t.true(isRunning());
    process.kill(-present(owner.pid, 'the owner has started'), 'SIGKILL');
    await until(() => !isRunning(), { what: 'the end of the server' });
  },
);
