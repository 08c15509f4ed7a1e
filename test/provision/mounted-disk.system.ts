/** A host with a disk of its own for the node's folder, or for the data in it. */
import { spawnSync } from 'node:child_process';
import test, { type ExecutionContext } from 'ava';
import { remoteScript } from '../../src/provision/remote-script.ts';
import { testUnless } from '../helpers/skip.ts';
import { tmpDir } from '../helpers/tmp-dir.ts';

const canMount = spawnSync('unshare', ['-m', 'mount', '-t', 'tmpfs', 'none', '/tmp']).status === 0;
const missing = canMount ? null : 'this user cannot mount a file system';

/** Runs `script` in an empty folder. It gets the tasks `probe` and `clean` for `./node` as $1 and $2. */
function run(t: ExecutionContext, script: string, [program, ...args] = ['sh']) {
  const cwd = tmpDir(t);
  const place = {
    name: 'a',
    dir: `${cwd}/node`,
    bind: '127.0.0.1',
    nodePort: 7070,
    advertise: null,
  };
  const tasks = [remoteScript('probe', place, ['x']), remoteScript('clean', place)];
  return spawnSync(program, [...args, '-ec', script, 'sh', ...tasks], { cwd, encoding: 'utf8' });
}

for (const disk of ['node', 'node/data']) {
  for (const content of ['', 'lost+found']) {
    testUnless(
      missing,
      `a disk at ${disk} with ${content || 'nothing'} is used, and emptied`,
      (t) => {
        const script = `mkdir -p ${disk}; mount -t tmpfs none ${disk}; mkdir -p ${disk}/${content}
        sh -c "$1" >&2
        mkdir -p node/data/control; touch node/data/.hidden
        sh -c "$2" >&2
        ls -A ${disk}`;
        const { status, stdout, stderr } = run(t, script, ['unshare', '-m', 'sh']);
        t.is(status, 0, stderr);
        t.is(stdout.replace('.rainstorm-node', '').trim(), content);
      },
    );
  }
}

test("a data folder with the user's files is not taken", (t) => {
  const { stdout } = run(t, 'mkdir -p node/data; touch node/data/thesis.txt; sh -c "$1"');
  t.regex(stdout, /contains other files/);
});
