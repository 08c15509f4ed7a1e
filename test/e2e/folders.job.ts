import { appendFileSync, mkdirSync, renameSync } from 'node:fs';
import { gzipSync } from 'node:zlib';
import test from 'ava';
import { oneLine } from '../helpers/one-line.ts';
import { holdSources } from './helpers/held-sources.ts';
import { keepOpen } from './helpers/open-writer.ts';
import { operator, Place, range, same } from './helpers/place.ts';

const text = (name: string, count: number): string =>
  range(0, count)
    .map((i) => `${name} ${i}\n`)
    .join('');

test.serial(
  'the files of a folder are read in the order of their names, packed or not',
  async (t) => {
    const place = new Place(t);
    place.write('logs/part-10.txt', 'ten\nhalf');
    place.write('logs/part-2.txt.gz', gzipSync('two\n'));
    place.write('logs/part-1.txt', 'one\nmore\n');
    place.write('logs/empty', '');
    place.write('logs/below/deep.txt', 'deep\n');
    const words = place.job({ sources: ['logs'], stages: [same], sink: 'logs/out.txt' });
    await place.done(t, words);
    const first = [
      'logs/part-1.txt:0: one',
      'logs/part-1.txt:1: more',
      'logs/part-2.txt.gz:0: two',
      'logs/part-10.txt:0: ten',
      'logs/part-10.txt:1: half',
    ];
    t.deepEqual(place.lines('logs/out.txt'), first);
    t.regex((await place.run(['verify', 'job'])).stdout, /\nPROVED: /);
    const form = ['./rainstorm', '1', '1', 'identity', '', 'transform', '1', 'logs/part-1*'];
    await place.done(t, [...form, 'false', '0', '0', '0', 'b.txt', 'true']);
    t.deepEqual(place.lines('b.txt'), [...first.slice(0, 2), ...first.slice(3)]);
  },
);

test.serial('a table in many files may have its columns in any order', async (t) => {
  const place = new Place(t);
  place.write('days/1.csv', 'city,price\nKöln,1\n');
  place.write('days/2.csv', 'price,city\n2,Bonn\n');
  place.write('days/3.csv.gz', gzipSync('city,price\nKöln,3\n'));
  place.write('days/4.csv', 'Bonn,4\n');
  await place.done(
    t,
    place.job({
      sources: [{ file: 'days/*.csv*', format: 'csv' }],
      stages: [{ name: 'sum', type: 'aggregate', run: 'count_by_key', keyBy: 'city' }],
      sink: { file: 'out.txt', keep: 'last', format: 'tsv' },
    }),
  );
  t.deepEqual(place.lines().sort(), ['Bonn\t2', 'Köln\t2']);
});

test.serial('a pattern that nothing matches is refused with its name', async (t) => {
  const place = new Place(t);
  const ended = await place.run(place.job({ sources: ['logs/*.gz'], stages: [same] }));
  t.is(ended.code, 2);
  t.regex(
    oneLine(ended.stderr),
    /^rainstorm: no file matches logs\/\*\.gz; check the spelling of the pattern/,
  );
});

test.serial('a name with stars is that of the file, when there is one', async (t) => {
  const place = new Place(t);
  place.write('a[1].txt', 'this\n');
  place.write('a1.txt', 'other\n');
  const words = place.job({ sources: ['a[1].txt'], stages: [same] });
  await place.done(t, words);
  t.is(place.text(), 'a[1].txt:0: this\n');
});

test.serial('dead letters of a folder name the file and the line', async (t) => {
  const place = new Place(t);
  place.write('in/a.txt', text('good', 3));
  place.write('in/b.txt', 'good\nbad\ngood\n');
  const dies = { name: 'parse', type: 'transform', run: operator('dies_of.py'), args: ['bad'] };
  const said = await place.doneWithLetters(t, place.job({ sources: ['in/'], stages: [dies] }));
  t.regex(said, /line 2 of in\/b\.txt: "bad"/);
});

test.serial('files that are rotated while a job reads them are found again', async (t) => {
  const place = new Place(t);
  const names = ['a', 'b', 'c'];
  const big = 'x'.repeat(100_000);
  for (const name of names) place.write(`in/${name}.log`, `${text(name, 150)}${name} ${big}\n`);
  const words = place.job({
    sources: ['in/*.log'],
    stages: [same],
    sink: { file: 'out.txt', format: 'value' },
  });
  const releaseFirst = holdSources(t, 50);
  const first = place.start(words);
  await place.untilLines(50);
  for (const name of names) {
    renameSync(place.path(`in/${name}.log`), place.path(`in/${name}.log.1`));
    place.write(`in/${name}.log`, 'of another day\n');
  }
  releaseFirst();
  const release = holdSources(t, 150);
  await place.untilLines(200);
  first.interrupt();
  t.is((await first.ended).code, 130);
  release();
  for (const name of names) {
    place.write(`in/${name}.log.2.gz`, gzipSync(place.text(`in/${name}.log.1`)));
    place.write(`in/${name}.log.1`, 'of another day\n');
  }
  await place.done(t, words);
  const expected = names.flatMap((name) => [
    ...range(0, 150).map((i) => `${name} ${i}`),
    `${name} ${big}`,
  ]);
  t.deepEqual(place.lines(), expected);
});

test.serial(
  'the logs of a folder are followed side by side, with those that come later',
  async (t) => {
    const place = new Place(t);
    const expected: string[] = [];
    const append = (name: string, ...lines: string[]): void => {
      mkdirSync(place.path('in'), { recursive: true });
      appendFileSync(place.path(`in/${name}`), lines.map((line) => `${line}\n`).join(''));
      expected.push(...lines);
    };
    const untilAll = (): Promise<void> => place.untilLines(expected.length);
    append('a.log', 'a0', 'a1');
    append('b.log.1', 'b0'); // the pattern stands for it too
    append('b.log', 'b1');
    const words = place.job({
      sources: [{ file: 'in/*', follow: true }],
      stages: [same],
      sink: { file: 'out.txt', format: 'value' },
    });
    const first = place.start(words);
    await untilAll();
    t.deepEqual(place.lines(), ['a0', 'a1', 'b0', 'b1']);
    for (const turn of range(0, 3)) {
      append('b.log', `b${turn + 2}`);
      append('a.log', `a${turn + 2}`);
      append(`new-${turn}.log`, `new ${turn}`);
      await untilAll();
    }
    keepOpen(t, place.path('in/a.log'));
    appendFileSync(place.path('in/a.log'), 'half ');
    renameSync(place.path('in/b.log'), place.path('in/b.log.1'));
    append('b.log', 'behind a rotation');
    await untilAll();
    first.interrupt();
    t.is((await first.ended).code, 0, first.stderr());
    append('a.log', 'a line'); // while nobody reads
    expected.splice(-1, 1, 'half a line');
    renameSync(place.path('in/b.log'), place.path('in/b-20260101.log'));
    append('b.log', 'behind another one');
    append('late.log', 'late');
    const second = place.start(words);
    await untilAll();
    append('late.log', 'later');
    append('new-0.log', 'again');
    await untilAll();
    t.is((await place.run(['stop', 'job'])).code, 0);
    t.is((await second.ended).code, 0, second.stderr());
    t.deepEqual(place.lines().toSorted(), expected.toSorted());
    t.regex((await place.run(['verify', 'job'])).stdout, /\nPROVED: /);
  },
);
