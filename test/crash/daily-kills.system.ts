/**
 * A job that runs every day over a folder of logs, and is killed on the way: each line that was ever written is
 * in the output once. What is expected is what this test has written. `npm run soak -- crash` kills it more often.
 */
import {
  appendFileSync,
  mkdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import test from 'ava';
import { tmpDir } from '../helpers/tmp-dir.ts';
import { KilledRun } from './kills.ts';
import { Workshop } from './program.ts';

/** What dies elsewhere too dies here only in a soak. */
const more = (...kills: readonly string[]): readonly string[] =>
  process.env.RAINSTORM_SOAK_SEED === undefined ? [] : kills;
/** Where the engine dies on each day, one run after the other. */
const DAYS = [
  [...more('hydfs.writer-opened:2'), 'sink.appended-not-acked:1'],
  [...more('leader.assigned-not-started:1'), 'source.end:1'],
  [...more('sink.before-append:1'), 'export.before-marker:1'],
  [],
];
const LINES = 1000;
const JOB = `
name: daily
sources: [{ file: logs }]
stages: [{ name: same, type: transform, run: identity, tasks: 2 }]
sink: { file: out.txt, format: value, again: new-files }
`;

const workshop = new Workshop();
test.after.always(() => workshop.close());

test('each line has one effect, over all days and through all kills', async (t) => {
  t.timeout(600_000);
  const dir = tmpDir(t);
  const path = (name: string): string => join(dir, 'logs', name);
  const written: string[] = [];
  const text = (day: number, name: string): string => {
    const lines = Array.from({ length: LINES }, (_, i) => `day ${day}, ${name}, line ${i}`);
    written.push(...lines);
    return `${lines.join('\n')}\n`;
  };
  mkdirSync(path('.'));
  writeFileSync(join(dir, 'job.yaml'), JOB);
  const output = join(dir, 'out.txt');
  const about = { title: 'daily', dir, oracle: [], sources: [], destination: output };
  const run = new KilledRun(t, await workshop.build(), about, ['--quiet']);
  for (const [day, kills] of DAYS.entries()) {
    if (day > 0) {
      appendFileSync(path('app.log'), text(day, 'behind what was read'));
      writeFileSync(path(`app.log.${day}.gz`), gzipSync(readFileSync(path('app.log'))));
      rmSync(path('app.log'));
      renameSync(path(`orders-${day - 1}.txt`), path(`done-${day - 1}.txt`));
    }
    writeFileSync(path('app.log'), text(day, 'app.log'));
    writeFileSync(path(`orders-${day}.txt`), text(day, 'orders'));
    for (const kill of kills) {
      const [failpoint, pass] = kill.split(':');
      await run.diesAt(failpoint, Number(pass));
    }
    await run.finishes();
    const lines = readFileSync(output, 'utf8').split('\n').slice(0, -1);
    t.deepEqual(lines.toSorted(), written.toSorted(), `day ${day}`);
  }
  t.regex(await run.isVerified(), /\nPROVED: /);
});
