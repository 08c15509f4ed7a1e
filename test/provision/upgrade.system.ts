/**
 * A rolling upgrade to this version while a job runs. The old nodes are this program, built as version 0.1.0.
 * `upgrade-under-load.ts` does the same from the executable of an earlier release.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { MemberRow } from '../../src/api/index.ts';
import { releaseVersion } from '../../src/core/index.ts';
import { command } from '../cli/helpers.ts';
import { patchedCommand } from '../crash/patched-program.ts';
import { linesOf, range } from '../e2e/helpers/place.ts';
import { until } from '../helpers/poll.ts';
import { testUnless } from '../helpers/skip.ts';
import { scriptProgram } from './helpers/executable.ts';
import { isRunning, LONG_MS, Provisioned } from './helpers/provisioned.ts';
import { whyNoSshd } from './helpers/sshd.ts';

const OLD_VERSION = '0.1.0';
const KEYS = 5;
/** Records per second. The input outlasts the test. */
const RATE = 10;
const ROWS = (RATE * LONG_MS) / 1000;
const JOB = `sources: [{ file: in.csv, format: csv, rate: ${RATE} }]
stages: [{ name: count, type: aggregate, run: count_by_key, keyBy: k, tasks: 2 }]
sink: { file: counts.txt }
`;

testUnless(whyNoSshd(), 'a running job stays exact while three nodes are upgraded', async (t) => {
  t.timeout(LONG_MS);
  const place = await Provisioned.make(t, 3);
  const nodes = place.addresses.map((address) => `${address}:7070`).join();
  const there = ['--cluster', nodes, place.keyFlag];
  const up = async (program: string, ...flags: string[]): Promise<void> => {
    const { code, stderr } = await place.run('up', '--bin', program, ...flags);
    t.is(code, 0, stderr);
  };
  const ask = async (...words: string[]): Promise<string> => {
    const { code, stdout, stderr } = await command(place.home, [...words, ...there]);
    t.is(code, 0, stderr);
    return stdout;
  };
  const counted = async (): Promise<number> => {
    const [{ stages }] = JSON.parse(await ask('jobs', '--json'));
    return stages.at(-1).counts.out ?? 0;
  };
  const countsMore = async (): Promise<number> => {
    const goal = (await counted()) + RATE;
    await until(async () => (await counted()) >= goal, { what: `${goal} results` });
    return goal;
  };
  const untilAllRun = async (wanted: string): Promise<void> => {
    const allRun = async (): Promise<boolean> => {
      const members: MemberRow[] = JSON.parse(await ask('members', '--json'));
      const alive = members.filter(({ status }) => status === 'alive');
      return alive.length === 3 && alive.every(({ version }) => version?.split('+')[0] === wanted);
    };
    await until(allRun, { what: `three nodes of version ${wanted}` });
  };

  const old = await patchedCommand(`version ${OLD_VERSION}`);
  await up(scriptProgram(join(place.home, 'old'), OLD_VERSION, old));
  await untilAllRun(OLD_VERSION);
  const rows = range(0, ROWS).map((id) => `k${id % KEYS},${id}\n`);
  writeFileSync(join(place.home, 'in.csv'), `k,id\n${rows.join('')}`);
  writeFileSync(join(place.home, 'counts.yaml'), JOB);
  await ask('fs', 'create', 'in.csv', 'in.csv');
  await ask('run', 'counts.yaml', '--detach');
  await countsMore();

  const pids = place.pids();
  await up(scriptProgram(join(place.home, 'new'), releaseVersion()), '--restart');
  await untilAllRun(releaseVersion());
  t.false(pids.some(isRunning));
  const least = await countsMore();
  await ask('stop', 'counts');
  const lines = linesOf(await ask('fs', 'cat', 'counts.txt'));
  const exact = range(0, lines.length).map((id) => `k${id % KEYS}: ${Math.floor(id / KEYS) + 1}`);
  t.true(lines.length >= least);
  t.deepEqual(lines.sort(), exact.sort());
});
