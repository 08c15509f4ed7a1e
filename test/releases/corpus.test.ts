/** The files of the corpus, and the rules by which outcomes are compared. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { groupOf, readPrograms } from './corpus.ts';
import { isShownIn, programsOfPage } from './manual.ts';
import { keeps, outcomeOf } from './outcome.ts';
import { formatProgram, type Program, parseProgram } from './program.ts';

test('every group of programs has a test file that replays it', (t) => {
  for (const group of new Set(readPrograms().map(groupOf)))
    t.true(existsSync(join(import.meta.dirname, `${group}.release.ts`)), group);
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
  const text =
    '# Fails.\nneeds s3\n\nfile a.txt\n| one\n\n$ cat a.txt \\\n> b.txt\n| one\nexit 1\n';
  t.is(formatProgram(parseProgram('failing', text)), text);
});

function page(session: string): Program[] {
  return programsOfPage('files.md', ['```console', session, '```'].join('\n'));
}

test('a program repeats a page only while its commands and their output are the same', (t) => {
  const [frozen] = page('$ cat a.txt\none');
  t.true(isShownIn(page('$ cat a.txt\none'), frozen));
  t.false(isShownIn(page('$ cat a.txt\ntwo'), frozen));
  t.false(isShownIn(page('$ cat a.txt\no...'), frozen));
  t.false(isShownIn(page('$ cat b.txt\none'), frozen));
  t.true(isShownIn(page('$ cat a.txt\none\n$ rm a.txt'), frozen));
  t.false(isShownIn(page('$ touch a.txt\n$ cat a.txt\none'), frozen));
});

test('a page of a manual becomes a program', (t) => {
  const text = 'Save `a.txt`:\n\n```text\none\n```\n\n```console\n$ cat \\\n  a.txt\none\n```\n';
  const [program] = programsOfPage('src/manual/files.md', text);
  t.is(program.name, 'manual/files');
  t.is(
    formatProgram(program),
    '# The examples of src/manual/files.md.\n\nfile a.txt\n| one\n\n$ cat \\\n>   a.txt\n| one\n',
  );
});
