/** The files of the corpus, and the rules by which outcomes are compared. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { groupOf, RELEASES, readPrograms } from './corpus.ts';
import { problemsOfEntry, readDifferences } from './differences.ts';
import { isShownIn, programsOfPage } from './manual.ts';
import { keeps, outcomeOf } from './outcome.ts';
import { formatProgram, type Program } from './program.ts';
import { entryFor, TWO_MEANINGS, twoMeanings } from './two-meanings.ts';

test('the corpus has programs of every release', (t) => {
  const releases = readPrograms().flatMap((program) => program.releases);
  t.deepEqual([...new Set(releases)].sort(), RELEASES.toSorted());
});

test('every group of programs has a test file that replays it', (t) => {
  for (const group of new Set(readPrograms().map(groupOf)))
    t.true(existsSync(join(import.meta.dirname, `${group}.release.ts`)), group);
});

test('every deliberate difference has a reason, and differs from a recording', (t) => {
  const programs = new Map(readPrograms().map((program) => [program.name, program]));
  const problems = readDifferences().flatMap((entry) =>
    problemsOfEntry(entry, programs.get(entry.program)),
  );
  t.deepEqual(problems, []);
});

test('an entry that repeats a recording is rejected', (t) => {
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
  t.true(isKept('rainstorm run shop.sql 2>&1 || echo failed', 'no such file\n', 'not found\n'));
  t.false(isKept('rainstorm tasks | wc -l  # live', '1\n', '0\n'));
  t.false(isKept('rainstorm run shop.sql', '{"a":1,"b":2}\n', '{"a":1}\n'));
  t.false(isKept('rainstorm run shop.sql', '{"a":1}', '{"a":1}\n'));
});

test('a wildcard in a recording matches a part of one line', (t) => {
  const isKept = (stdout: string) =>
    keeps('ls', outcomeOf('ls', 0, stdout), outcomeOf('ls', 0, 'part-....parquet\n'));
  t.true(isKept('part-a1.parquet\n'));
  t.false(isKept('part-a1-parquet\n'));
  t.false(isKept('part-a1.parquet.tmp\n'));
  t.false(isKept('part-a1.parquet\npart-a2.parquet\n'));
});

test('a recording is written as it was read', (t) => {
  t.is(formatProgram(twoMeanings), TWO_MEANINGS);
});

function page(release: string, session: string): Program[] {
  return programsOfPage(release, 'files.md', ['```console', session, '```'].join('\n'));
}

test('a program repeats a page only while its commands and their output are the same', (t) => {
  const [frozen] = page('first', '$ cat a.txt\none');
  t.true(isShownIn(page('current', '$ cat a.txt\none'), frozen));
  t.false(isShownIn(page('current', '$ cat a.txt\ntwo'), frozen));
  t.false(isShownIn(page('current', '$ cat a.txt\no...'), frozen));
  t.false(isShownIn(page('current', '$ cat b.txt\none'), frozen));
  t.true(isShownIn(page('current', '$ cat a.txt\none\n$ rm a.txt'), frozen));
  t.false(isShownIn(page('current', '$ touch a.txt\n$ cat a.txt\none'), frozen));
});

test('-o repeats --to only where both write the same format', (t) => {
  const run = (options: string) => page('any', `$ rainstorm run q.sql ${options}`);
  const repeats = (now: string, before: string) => isShownIn(run(now), run(before)[0]);
  t.true(repeats('-o a.jsonl', '--to a.jsonl'));
  t.true(repeats('-o a.csv', '--to a.csv --format csv'));
  for (const sink of ['a.csv', 'a.csv/', 'a.jsonl.gz'])
    t.false(repeats(`-o ${sink}`, `--to ${sink}`), sink);
});

test('a page of a manual becomes a program', (t) => {
  const text = 'Save `a.txt`:\n\n```text\none\n```\n\n```console\n$ cat \\\n  a.txt\none\n```\n';
  const [program] = programsOfPage('first', 'src/manual/files.md', text);
  t.is(program.name, 'manual/files-first');
  t.is(
    formatProgram(program),
    '# The examples of src/manual/files.md.\nreleases first\n\nfile a.txt\n| one\n\n$ cat \\\n>   a.txt\n| one\n',
  );
});
