/** What commands show while bytes pass through a cluster. */
import { spawnSync } from 'node:child_process';
import { truncateSync, writeFileSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { join } from 'node:path';
import test from 'ava';
import { command, hurriedClock } from '../cli/helpers.ts';
import { oneLine } from '../helpers/one-line.ts';
import { until } from '../helpers/poll.ts';
import { rainstormCommand, startProcess } from '../helpers/processes.ts';
import { tmpDir } from '../helpers/tmp-dir.ts';
import { Cluster } from './cluster.ts';

const MIB = 1024 * 1024;

/** The second node dies in the second test, the first one in the last. */
let pair: Cluster;
test.before(async () => {
  pair = await Cluster.make();
  await pair.grow(2);
  await pair.whole();
});
test.after.always(() => pair?.close());

test.serial(
  'bytes that pass between nodes are counted at the terminal that asked for it',
  async (t) => {
    const { nodes } = pair;
    const cwd = tmpDir(t);
    const clock = hurriedClock(t);
    const says = async (...words: string[]): Promise<string> => {
      const asked = [...words, '--cluster', nodes[0].address];
      const { code, stdout, stderr } = await command(cwd, asked, { clock });
      t.is(code, 0, stderr);
      t.notRegex(stdout, /elapsed/);
      return oneLine(stderr);
    };
    const big = join(cwd, 'big');
    writeFileSync(big, Buffer.alloc(16 * MIB, 'some bytes\n'));
    await says('fs', 'create', 'a');
    const addresses = nodes.map(({ address }) => address);
    const many = await says('fs', 'multi-append', 'a', '--from', addresses.join(','), big);
    t.regex(many, /^appending to a: \d+%, [\d.]+ \w+ of 32\.0 MiB, .*\/s, elapsed /m);
    for (const [i, address] of addresses.entries()) {
      const copied = await says('fs', 'get-from-replica', address, 'a', `copy-${i}`);
      t.regex(copied, /^fetching a from 127.*: \d+%, [\d.]+ \w+ of 32\.0 MiB, .*\/s, elapsed /m);
    }
    t.regex(await says('fs', 'merge', 'a'), /^(merging a: elapsed .*\n)+$/);

    writeFileSync(join(cwd, 'model'), Buffer.alloc(8 * MIB, 'weights\n'));
    writeFileSync(join(cwd, 'op.py'), 'import sys\nsys.stdin.read()\n'); // it runs until the job is stopped
    writeFileSync(
      join(cwd, 'job.yaml'),
      `name: copy
sources: [{ file: a, follow: true }]
stages: [{ name: op, type: transform, run: op.py, files: [model] }]
sink: { file: out }
`,
    );
    const submitted = await says('run', 'job.yaml', '--detach');
    t.regex(
      submitted,
      /^uploading the files of copy: \d+%, [\d.]+ \w+ of 8\.0 MiB, .*\/s, elapsed /m,
    );
    t.regex(submitted, /^job copy \(\w+\) starts\n$/m);
    await says('stop', 'copy', '--now');
  },
);

test.serial(
  'a node that dies while it appends for others may have appended, and that is told',
  async (t) => {
    const [asked, doomed] = pair.nodes;
    const path = join(tmpDir(t), 'big');
    writeFileSync(path, '');
    truncateSync(path, 256 * MIB);
    const service = await asked.serve();
    t.teardown(() => service.close());
    await service.create('b');
    const sources = [{ from: doomed.address, path }];
    const begun = (): void => {
      if (doomed.isRunning) doomed.signal('SIGKILL');
    };
    const [done] = await service.copies.multiAppend('b', sources, begun);
    t.regex(
      'problem' in done ? done.problem : 'appended',
      /^the append to b may or may not have completed/,
    );
  },
);

test.serial(
  'whoever appends and gets no answer is told to look before appending again',
  async (t) => {
    const [node, dead] = pair.nodes;
    await dead.ended;
    await pair.whole();
    const cwd = tmpDir(t);
    const ask = (...words: string[]) => command(cwd, [...words, '--cluster', node.address]);
    t.is((await ask('fs', 'create', 'c')).code, 0);
    t.is(spawnSync('mkfifo', [join(cwd, 'typed')]).status, 0);
    const append = [...rainstormCommand(), 'fs', 'append', 'c', '-', '--cluster', node.address];
    const appending = startProcess(t, ['sh', '-c', 'exec "$@" < typed', 'sh', ...append], { cwd });
    const typed = await open(join(cwd, 'typed'), 'w');
    await typed.write('one\n');
    await until(async () => (await ask('fs', 'cat', 'c')).stdout === 'one\n', { what: 'a line' });
    await node.kill();
    await typed.write('two\n');
    await typed.close();
    const { code, stderr } = await appending.ended;
    t.is(code, 3);
    t.regex(
      oneLine(stderr),
      /^rainstorm: the append to c may or may not have completed \(.*\); check the end/m,
    );
  },
);
