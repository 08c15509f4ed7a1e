/** The README's example of a cluster, with the loopback addresses of a real SSH server as its hosts. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { present } from '../../src/core/index.ts';
import { command } from '../cli/helpers.ts';
import { linesOf, range } from '../e2e/helpers/place.ts';
import { until } from '../helpers/poll.ts';
import { signal } from '../helpers/process-tree.ts';
import { testUnless } from '../helpers/skip.ts';
import { scriptProgram } from '../provision/helpers/executable.ts';
import { LONG_MS, Provisioned } from '../provision/helpers/provisioned.ts';
import { whyNoSshd } from '../provision/helpers/sshd.ts';
import { readme } from './pages.ts';

const EXAMPLE = /^```sh\n(rainstorm up .*)\n([^`]+)```/m;
const KINDS = ['stop', 'yield', 'parking', 'school'];
/** At the example's rate, the input lasts 12 seconds. */
const SIGNS_PER_KIND = 150;

testUnless(whyNoSshd(), "the README's job over SSH survives the kill of a node", async (t) => {
  t.timeout(LONG_MS);
  const text = readme.text.replaceAll('vm1,vm2,vm3', 'hosts.yaml');
  const [, up, run] = present(EXAMPLE.exec(text), 'the README has the example');
  const place = await Provisioned.make(t, 3);
  const nodes = place.addresses.map((address) => `${address}:7070`).join();
  const there = ['--cluster', nodes, place.keyFlag];
  const untilPrints = async (pattern: RegExp, ...words: string[]): Promise<void> => {
    const prints = async (): Promise<boolean> =>
      pattern.test((await command(place.home, [...words, ...there])).stdout);
    await until(prints, { what: `${words.join(' ')} to print ${pattern}`, deadlineMs: LONG_MS });
  };
  mkdirSync(join(place.home, 'bin'));
  scriptProgram(join(place.home, 'bin', 'rainstorm'));
  const signs = KINDS.map((kind) => `Main Street,${kind}\nOak Avenue,${kind}\n`).join('');
  writeFileSync(join(place.home, 'signs.csv'), signs.repeat(SIGNS_PER_KIND));

  const deployed = await place.shell(`${up} --bin bin/rainstorm`);
  t.is(deployed.code, 0, deployed.stderr);
  await untilPrints(/all 1,024 points have 3 copies/, 'points');
  await untilPrints(/voters(?:.*:7070){3}/, 'voters');
  const running = place.shell(run);
  await untilPrints(/^stop: 1$/m, 'fs', 'cat', 'counts.txt');
  signal(present(place.pids()[0], 'the first node runs'), 'SIGKILL');

  const { code, stdout, stderr } = await running;
  t.is(code, 0, stderr);
  const exact = KINDS.flatMap((kind) => range(0, SIGNS_PER_KIND).map((i) => `${kind}: ${i + 1}`));
  t.deepEqual(linesOf(stdout).sort(), exact.sort());
});
