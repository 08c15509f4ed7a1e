/**
 * A job with three sinks that is killed: each sink is exact by itself.
 *
 * A soak also kills it at random moments, with RAINSTORM_SOAK_RUNS seeds.
 */
import { existsSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { between, seededRandom, sleep, systemClock, unit } from '../../src/core/index.ts';
import { graphFiles, graphJob, graphOracle, graphResults } from '../helpers/graph-job.ts';
import { until } from '../helpers/poll.ts';
import { scaled } from '../helpers/soak.ts';
import { tmpDir } from '../helpers/tmp-dir.ts';
import { KilledRun } from './kills.ts';
import { patchedProgram } from './patched-program.ts';
import { type Program, Workshop } from './program.ts';

const RUNS = Number(process.env.RAINSTORM_SOAK_RUNS ?? scaled(0, 1));
const LINES = 900;
const KILLS = 2;

const workshop = new Workshop();
test.after.always(() => workshop.close());
const program = workshop.build();

function begin(t: ExecutionContext, program: Program, source = {}, sink = {}) {
  t.timeout(600_000);
  const dir = tmpDir(t);
  for (const [name, text] of graphFiles(LINES)) writeFileSync(join(dir, name), text);
  writeFileSync(join(dir, 'job.yaml'), JSON.stringify(graphJob(source, sink)));
  const job = { dir, title: 'job', oracle: [], sources: [], destination: '' };
  const results = () => graphResults((file) => readFileSync(join(dir, file), 'utf8'));
  return { dir, results, run: new KilledRun(t, program, job, ['--quiet']) };
}

test.serial('kills in a commit and between the exports of two sinks', async (t) => {
  const { dir, run, results } = begin(t, await program, {}, { again: 'append' });
  writeFileSync(join(dir, 'merged.txt'), 'earlier\n');
  await run.diesAt('sink.appended-not-acked', 2);
  await run.diesAt('export.before-marker', 2);
  t.regex((await run.resumes()).stderr, /has already finished; writing the rest of its output/);
  const exact = graphOracle(LINES);
  t.deepEqual(await results(), {
    ...exact,
    'merged.txt': ['earlier', ...exact['merged.txt']].sort(),
  });
  t.regex(await run.isVerified(), /PROVED/);
});

for (let seed = 1; seed <= RUNS; seed++) {
  test.serial(`${KILLS} kills at random moments (seed ${seed})`, async (t) => {
    const random = seededRandom(seed);
    const { dir, run, results } = begin(t, await program, { rate: LINES / 2 });
    const file = seed % 2 === 0 ? 'errors.txt' : 'merged.txt';
    const total = graphOracle(LINES)[file].join('\n').length;
    const written = (): number =>
      existsSync(join(dir, file)) ? statSync(join(dir, file)).size : 0;
    for (let kill = 0; kill < KILLS; kill++) {
      const goal = Math.max(written(), ((kill + unit(random)) / KILLS) * 0.5 * total);
      const running = run.start('export.before-marker:1'); // at the latest
      await until(() => written() > goal || written() > total, {
        what: `results in ${file}`,
        deadlineMs: 120_000,
      });
      await sleep(systemClock, between(random, 0, 60));
      if ((await running.kill('SIGKILL')).signal === 'SIGKILL') run.kills += 1;
    }
    await run.finishes();
    t.true(run.kills > 0);
    t.log(`${run.kills} kills`);
    t.deepEqual(await results(), graphOracle(LINES));
    t.regex(await run.isVerified(), /PROVED/);
  });
}

test.serial('verify refutes a bug that affects only the second sink', async (t) => {
  const { run, results } = begin(t, await patchedProgram('lossy second sink'));
  await run.finishes();
  t.deepEqual((await results())['errors.txt'], graphOracle(LINES)['errors.txt']);
  await t.throwsAsync(run.isVerified(), { message: /\nsink +REFUTED.*sinks\/counts\/output/is });
});
