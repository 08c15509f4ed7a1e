/**
 * Jobs over the files of a pattern, packed and plain, whose engine dies again and again. What must come out is
 * computed here, from the texts that were written into the files. `npm run soak -- crash` kills it more often.
 */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { gzipSync } from 'node:zlib';
import test from 'ava';
import { between, seededRandom } from '../../src/core/index.ts';
import { scaled } from '../helpers/soak.ts';
import { tmpDir } from '../helpers/tmp-dir.ts';
import { KilledRun } from './kills.ts';
import { patchedProgram } from './patched-program.ts';

const { RAINSTORM_SOAK_SEED: soakSeed } = process.env;
const SEED = Number(soakSeed ?? 1);
/** What dies elsewhere too dies here only in a soak. */
const more = (...kills: readonly string[]): readonly string[] =>
  soakSeed === undefined ? [] : kills;
const FILES = 300;
const LINES_MAX = 50;
const CITIES = ['Bonn', 'Köln', 'Ulm', 'Trier'];

interface FolderJob {
  readonly stages: string;
  /** where the engine dies, each time in the run that resumes after the death before */
  readonly kills: readonly string[];
  /** the output, in any order */
  readonly expected: (lines: readonly Line[]) => readonly string[];
}

interface Line {
  /** `FILE:NUMBER` */
  readonly key: string;
  readonly city: string;
  readonly text: string;
}

const jobs: Readonly<Record<string, FolderJob>> = {
  'keeps the name and the number of each line': {
    stages: '[{ name: same, type: transform, run: identity, tasks: 2 }]',
    kills: [
      'source.before-position:3',
      'source.recovering:1',
      ...more('sink.appended-not-acked:4'),
      'source.end:1',
    ],
    expected: (lines) => lines.map(({ key, text }) => `${key}: ${text}`),
  },
  'counts each line once': {
    stages: "[{ name: count, type: aggregate, run: count_by_column, args: ['0'], tasks: 2 }]",
    kills: [...more('task.before-log:3'), 'source.before-position:2', 'task.recovering:1'],
    expected: (lines) => {
      const counts = new Map<string, number>();
      return lines.map(({ city }) => {
        counts.set(city, (counts.get(city) ?? 0) + 1);
        return `${city}: ${counts.get(city)}`;
      });
    },
  },
};

/** The first job checks the positions in the files, and `failpoints.system.ts` checks the recovery of counts. */
const chosen = Object.entries(jobs).slice(0, scaled(1, Infinity));

for (const [what, { stages, kills, expected }] of chosen) {
  test.serial(`a job over ${FILES} files ${what}, through ${kills.length} kills`, async (t) => {
    t.timeout(600_000);
    const dir = tmpDir(t);
    const lines = writeFiles(dir);
    const sink = '{ file: out.txt }';
    const job = `{ name: folder, sources: [{ file: 'in/**/*.log*' }], stages: ${stages}, sink: ${sink} }`;
    writeFileSync(join(dir, 'job.yaml'), job);
    const about = {
      title: 'folder',
      dir,
      oracle: [],
      sources: [],
      destination: join(dir, 'out.txt'),
    };
    const run = new KilledRun(t, await patchedProgram('tiny queue'), about, ['--quiet']);
    for (const kill of kills) {
      const [failpoint, pass] = kill.split(':');
      await run.diesAt(failpoint, Number(pass));
    }
    await run.finishes();
    const written = readFileSync(about.destination, 'utf8').split('\n').slice(0, -1);
    t.deepEqual(written.toSorted(), expected(lines).toSorted());
    t.regex(await run.isVerified(), /\nPROVED: /);
  });
}

/** Files of some lines each, in two folders; every third is packed, and some are empty. */
function writeFiles(dir: string): readonly Line[] {
  const random = seededRandom(SEED);
  const lines: Line[] = [];
  for (let file = 0; file < FILES; file++) {
    const name = `in/${file % 2 === 0 ? 'even/' : ''}${file}.log${file % 3 === 0 ? '.gz' : ''}`;
    let content = '';
    for (let i = between(random, 0, LINES_MAX); i > 0; i--) {
      const city = CITIES[between(random, 0, CITIES.length)];
      const text = `${city},${lines.length},${'x'.repeat(between(random, 0, 100))}`;
      lines.push({ key: `${name}:${content.split('\n').length - 1}`, city, text });
      content += `${text}\n`;
    }
    mkdirSync(dirname(join(dir, name)), { recursive: true });
    writeFileSync(join(dir, name), file % 3 === 0 ? gzipSync(content) : content);
  }
  return lines;
}
