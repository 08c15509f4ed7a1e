/** A rolling upgrade while a job runs. `upgrade-under-load.ts` does the same from an earlier release. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { command } from '../cli/helpers.ts';
import { linesOf, range } from '../e2e/helpers/place.ts';
import { until } from '../helpers/poll.ts';
import { testUnless } from '../helpers/skip.ts';
import { scriptProgram } from './helpers/executable.ts';
import { isRunning, LONG_MS, Provisioned } from './helpers/provisioned.ts';
import { whyNoSshd } from './helpers/sshd.ts';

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
  const up = async (version: string, ...flags: string[]): Promise<void> => {
    const program = scriptProgram(join(place.home, version), version);
    const { code, stderr } = await place.run('up', '--bin', program, ...flags);
    t.is(code, 0, stderr);
  };
  const ask = async (...words: string[]): Promise<string> => {
    const { code, stdout, stderr } = await command(place.home, [...words, '--cluster', nodes]);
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

  await up('0.0.1');
  const rows = range(0, ROWS).map((id) => `k${id % KEYS},${id}\n`);
  writeFileSync(join(place.home, 'in.csv'), `k,id\n${rows.join('')}`);
  writeFileSync(join(place.home, 'counts.yaml'), JOB);
  await ask('fs', 'create', 'in.csv', 'in.csv');
  await ask('run', 'counts.yaml', '--detach');
  await countsMore();

  const pids = place.pids();
  await up('0.0.2', '--restart');
  t.false(pids.some(isRunning));
  const least = await countsMore();
  await ask('stop', 'counts');
  const lines = linesOf(await ask('fs', 'cat', 'counts.txt'));
  const exact = range(0, lines.length).map((id) => `k${id % KEYS}: ${Math.floor(id / KEYS) + 1}`);
  t.true(lines.length >= least);
  t.deepEqual(lines.sort(), exact.sort());
});
