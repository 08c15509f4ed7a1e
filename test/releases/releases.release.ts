/** A sample of the corpus, and the rules by which it is compared. `npm run test:releases` replays all of it. */
import test, { type ExecutionContext } from 'ava';
import { Workshop } from '../crash/program.ts';
import { Turns } from '../crash/turns.ts';
import { rainstormCommand } from '../helpers/processes.ts';
import { replay } from './compare.ts';
import { RELEASES, readProgram, readPrograms } from './corpus.ts';
import { parseDifferences, problemsOfEntry, readDifferences } from './differences.ts';
import { programsOfPage } from './manual.ts';
import { keeps, outcomeOf } from './outcome.ts';
import { formatProgram, type Program, parseProgram } from './program.ts';
import { Services } from './services.ts';

const SAMPLE = [
  'readme/signs-job',
  'readme/errors-job',
  'manual/sqlite-67db2d49',
  'manual/readme-6bd4f1f6',
  'scripts/json-of-a-job',
  'scripts/python-table-with-rows',
  'scripts/sql-append-overwrite',
  'scripts/sql-upsert-daily-overwrite',
];
const turns = new Turns(2);

async function problemsOf(
  t: ExecutionContext,
  program: Program,
  { differences = readDifferences(), rainstorm = rainstormCommand() } = {},
): Promise<string[]> {
  await turns.take(t);
  const services = new Services();
  t.teardown(() => services.close());
  return replay(program, differences, { rainstorm, services });
}

for (const name of SAMPLE) {
  test(`${name} does what its releases did`, async (t) => {
    t.deepEqual(await problemsOf(t, readProgram(name)), []);
  });
}

test('the sample has a program of every release', (t) => {
  const releases = SAMPLE.flatMap((name) => readProgram(name).releases);
  t.deepEqual(new Set(releases), new Set(RELEASES));
});

test('a planted change of the default output format fails the corpus', async (t) => {
  const workshop = new Workshop();
  t.teardown(() => workshop.close());
  const patch = {
    file: 'job/endpoint-schemas.ts',
    from: "z.enum(SINK_FORMATS).default('kv')",
    to: "z.enum(SINK_FORMATS).default('tsv')",
  };
  const { command } = await workshop.build([patch]);
  const problems = await problemsOf(t, readProgram('readme/errors-job'), { rainstorm: command });
  t.deepEqual(problems, [
    '$3 cat errors.txt\n| /cart\t1\n| /pay\t2\n  but d6f554d recorded:\n  | /cart: 1\n  | /pay: 2',
  ]);
});

test('every deliberate difference has a reason, and differs from a recording', (t) => {
  const programs = new Map(readPrograms().map((program) => [program.name, program]));
  const problems = readDifferences().flatMap((entry) =>
    problemsOfEntry(entry, programs.get(entry.program)),
  );
  t.deepEqual(problems, []);
});

/** Its two releases disagree, and its command prints "new". */
const TWO_MEANINGS = `releases first second

$ echo new; echo 'pass --old' >&2
@ first
| old
exit 2
@ second
| new
`;
const twoMeanings = parseProgram('two', TWO_MEANINGS);

function entryFor(releases: string, ...outcome: string[]) {
  const head = ['program two', `releases ${releases}`, 'reason A correction.'];
  return parseDifferences([...head, "$1 echo new; echo 'pass --old' >&2", ...outcome].join('\n'));
}

async function complaintsWith(differences: ReturnType<typeof entryFor>) {
  const options = { rainstorm: ['false'], services: new Services() };
  const problems = await replay(twoMeanings, differences, options);
  return problems.join('\n');
}

test('a program must keep the recording of each release, unless the exact outcome is listed', async (t) => {
  t.regex(await complaintsWith([]), /but first recorded:\n {2}\| old\n {2}exit 2/);
  t.is(await complaintsWith(entryFor('first', '| new', 'stderr --old')), '');
  t.regex(await complaintsWith(entryFor('first', '| newer')), /differences.txt expects/);
  t.regex(
    await complaintsWith(entryFor('first', '| new', 'stderr --other')),
    /stderr does not mention --other/,
  );
});

test('a listed difference that is no longer needed fails', async (t) => {
  t.regex(await complaintsWith(entryFor('second', '| newer')), /what second did; remove it/);
  t.deepEqual(problemsOfEntry(entryFor('first', '| new')[0], twoMeanings), []);
  t.deepEqual(problemsOfEntry(entryFor('second', '| new')[0], twoMeanings), [
    'differences.txt: two: command 1 does what was recorded; remove it',
    'differences.txt: two: nothing differs from second; remove that release',
  ]);
});

test('JSON output may gain fields and change its ids, but not lose a field or change a count', (t) => {
  const line = 'rainstorm jobs --json';
  const printed = (...jobs: object[]) => outcomeOf(line, 0, JSON.stringify(jobs));
  const job = { job: 'a1', state: 'finished', stages: [{ counts: { in: 2 }, rate: 7 }] };
  const isKept = (...jobs: object[]) => keeps(line, printed(...jobs), printed(job));
  t.true(isKept({ ...job, job: 'b2', stages: [{ counts: { in: 2, late: 0 }, rate: 9 }] }));
  t.false(isKept({ ...job, stages: [{ counts: { in: 2 } }] }));
  t.false(isKept({ ...job, stages: [{ counts: { in: 3 }, rate: 7 }] }));
  t.false(isKept({ ...job, job: 1 }));
  t.false(isKept({ ...job, state: 'done' }));
  t.false(isKept(job, job));
});

test('a message may be reworded, but a result may not gain a field', (t) => {
  const isKept = (line: string, now: string, before: string) =>
    keeps(line, outcomeOf(line, 0, now), outcomeOf(line, 0, before));
  t.true(isKept('rainstorm stop shop', 'stopped shop\n', 'shop has ended\n'));
  t.false(isKept('rainstorm run shop.sql', '{"a":1,"b":2}\n', '{"a":1}\n'));
  t.false(isKept('rainstorm run shop.sql', '{"a":1}', '{"a":1}\n'));
});

test('a recording is written as it was read', (t) => {
  t.is(formatProgram(twoMeanings), TWO_MEANINGS);
});

test('a page of a manual becomes a program', (t) => {
  const page = 'Save `a.txt`:\n\n```text\none\n```\n\n```console\n$ cat \\\n  a.txt\none\n```\n';
  const [program] = programsOfPage('first', 'src/manual/files.md', page);
  t.is(program.name, 'manual/files-first');
  t.is(
    formatProgram(program),
    '# The examples of src/manual/files.md.\nreleases first\n\nfile a.txt\n| one\n\n$ cat \\\n>   a.txt\n| one\n',
  );
});
