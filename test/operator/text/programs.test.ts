import test from 'ava';
import type { StageSpec } from '../../../src/job/index.ts';
import {
  isUsualExit,
  neededArgs,
  noteOnParts,
  noteOnRecords,
  textEnvironment,
} from '../../../src/operator/text/programs.ts';

test('only programs that say "nothing found" with 1 may end with it', (t) => {
  for (const grep of ['/usr/bin/grep', 'egrep', 'zgrep', 'rg']) {
    t.deepEqual(
      [0, 1, 2, null].map((code) => isUsualExit(grep, code)),
      [true, true, false, false],
    );
  }
  t.false(isUsualExit('/bin/sed', 1));
  t.false(isUsualExit('/home/me/my-grep', 1));
  t.deepEqual([neededArgs('/bin/grep'), neededArgs('/bin/sed')], [['--text'], []]);
});

const stage = {
  name: 's',
  run: 'sort',
  args: [] as readonly string[],
  type: 'transform',
  protocol: 'text',
  tasks: 1,
} as StageSpec;

test('whoever sorts batches instead of the whole input is told', (t) => {
  t.is(
    noteOnParts(stage),
    's runs sort on each batch of its input; use `type: aggregate` to run it on the whole input',
  );
  t.is(noteOnParts({ ...stage, type: 'aggregate' }), null);
  t.regex(noteOnParts({ ...stage, type: 'aggregate', tasks: 3 }) ?? '', /in each of its 3 tasks/);
  t.is(noteOnParts({ ...stage, run: 'grep' }), null);
  t.is(noteOnParts({ ...stage, protocol: 'lines' }), null);
});

test('a program that gets the rows of a table as JSON is told so, unless it is jq', (t) => {
  const note = (run: string, format: 'csv' | 'lines'): string | null =>
    noteOnRecords({ ...stage, run }, [{ file: 'o.csv', format }]);
  t.regex(
    note('awk', 'csv') ?? '',
    /each row of o\.csv to awk as a line of JSON; use `format: lines`/,
  );
  t.is(note('jq', 'csv'), null);
  t.is(note('awk', 'lines'), null);
});

test('a locale of the job is kept, otherwise it is the same everywhere', (t) => {
  t.deepEqual(textEnvironment({ A: 'b' }), { A: 'b', LC_ALL: 'C.UTF-8' });
  t.deepEqual(textEnvironment({ LANG: 'de_DE.UTF-8' }), { LANG: 'de_DE.UTF-8' });
});

test('a program that counts lines or remembers them is one of these, and others are not', (t) => {
  const isNoted = (run: string, ...args: string[]): boolean =>
    noteOnParts({ ...stage, run, args }) !== null;
  for (const [run, ...args] of [
    ['sed', '1d'],
    ['sed', '-n', '2,$p'],
    ['sed', '$d'],
    ['sed', 's/a/b/;3q'],
    ['awk', 'NR > 1'],
    ['awk', '{ s += $1 } END { print s }'],
    ['gawk', '-F,', '!seen[$1]++'],
    ['awk', 'BEGIN { n = 0 } { n++; print n, $0 }'],
    ['perl', '-ne', 'print if $. > 1'],
    ['perl', '-ne', '$sum += $_; print "$sum\\n"'],
    ['perl', '-ne', 'print unless $seen{$_}++'],
    ['grep', '-m', '5', 'GET'],
    ['grep', '-vc', 'GET'],
    ['grep', '-A1', 'GET'],
    ['jq', '-Rs', 'length'],
    ['tr', '-d', '\\n'],
    ['cat', '-n'],
    ['bash', '-c', 'sort | uniq -c'],
    ['dedup.sh'],
  ]) {
    t.true(isNoted(run, ...args), `${run} ${args.join(' ')}`);
  }
  for (const [run, ...args] of [
    ['sed', 's/1d/2/'],
    ['grep', '-iE', '--', 'a|b'],
    ['grep', '--color=never', '-F', 'count'],
    ['tr', 'a-z', 'A-Z'],
    ['cut', '-d,', '-f2,3'],
    ['jq', '-c', '.name'],
    ['awk', 'NR==FNR { m[$1] = $2; next } $1 in m { print m[$1], $2 }', 'geo.csv', '-'],
    ['sed', '-E', '/^[0-9]+ /d'],
    ['sed', 'y/12/21/'],
    ['awk', '-F,', '$3 >= 10 { print $1 }'],
    ['awk', '--', '$0 ~ /=/ { print NF }'],
    ['sed', '-E', 's/ {2,}/ /g; s/[0-9]{2,4}/N/'],
    ['awk', '{ s = 0; for (i = 1; i <= NF; i++) s += $i; print s }'],
    ['awk', '/END|NR/ { $2 += 5; print "a++" }'],
    ['perl', '-pe', 's/a.$/b/'],
    ['perl', '-lane', '$F[1] *= 2; s/a+=b//; print "@F"'],
  ]) {
    t.false(isNoted(run, ...args), `${run} ${args.join(' ')}`);
  }
});
