/** A node that is given no key serves only its owner. */
import { statSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { oneLine } from '../helpers/one-line.ts';
import { rainstorm, startRainstorm } from '../helpers/processes.ts';
import { tmpDir } from '../helpers/tmp-dir.ts';

test("a node creates a key, which its owner's commands find and another user lacks", async (t) => {
  const [owner, visitor] = [tmpDir(t), tmpDir(t)];
  const as = (home: string) => ({ cwd: home, env: { HOME: home } });
  const node = startRainstorm(t, ['node', '--port', '0', '--voters', '1'], as(owner));
  await node.untilStderr(/listening on \S+/);
  const [address] = /127\.0\.0\.1:\d+/.exec(node.stderr()) ?? [];
  t.is(statSync(join(owner, '.config/rainstorm/cluster.key')).mode & 0o777, 0o600);

  const members = ['members', '--cluster', address];
  const own = await rainstorm(t, members, as(owner));
  t.true(own.stdout.includes(address), own.stderr);
  const { code, stdout, stderr } = await rainstorm(t, members, as(visitor));
  t.deepEqual([code, stdout], [3, '']);
  t.regex(oneLine(stderr), /--key-file or ~\/\.config\/rainstorm\/cluster\.key/);
});
