/** Followed files whose last line has no line end. */
import { appendFileSync, utimesSync } from 'node:fs';
import test from 'ava';
import { oneLine } from '../helpers/one-line.ts';
import { Place, same } from './helpers/place.ts';

const FOLDERS = {
  jsonl: ['{"n":1}\n{"n":2}', '{"n":3}', '{"n":4}\n{"n":5}'],
  csv: ['n,s\r\n1,a\r\n2,"b"', 'n,s\n3,c', 'n,s\n4,d\n5,e'],
};

for (const [extension, [first, second, fresh]] of Object.entries(FOLDERS)) {
  test(`a followed folder of ${extension} files loses no last row`, async (t) => {
    const place = new Place(t);
    const hourAgo = Date.now() / 1000 - 3600;
    for (const [name, text] of Object.entries({ a: first, b: second })) {
      utimesSync(place.write(`in/${name}.${extension}`, text), hourAgo, hourAgo);
    }
    const words = ['sql', "SELECT n FROM 'in'", '--follow', '--name', 'rows', '--to', 'out.txt'];
    const running = place.start(words);
    await place.untilLines(3);
    place.write(`in/c.${extension}`, fresh);
    await place.untilLines(4);
    await place.done(t, ['stop', 'rows']);
    const { code, stderr } = await running.ended;
    t.is(code, 0, stderr);
    t.deepEqual(
      place.lines().sort(),
      [1, 2, 3, 4, 5].map((n) => `{"n":${n}}`),
    );
  });
}

test('a last row that has grown is a dead letter, and the job still verifies', async (t) => {
  const place = new Place(t);
  const path = place.write('logs/in.txt', 'one\ntw');
  const hourAgo = Date.now() / 1000 - 3600;
  utimesSync(path, hourAgo, hourAgo);
  const sink = { file: 'out.txt', format: 'value' };
  const running = place.start(
    place.job({ sources: [{ file: 'logs', follow: true }], stages: [same], sink }),
  );
  await place.untilLines(2);
  appendFileSync(path, 'o\nthree\n');
  await place.untilLines(3);
  t.is((await place.run(['stop', 'job'])).code, 4);
  t.is((await running.ended).code, 4);
  t.deepEqual(place.lines(), ['one', 'tw', 'three']);
  const letters = await place.run(['dlq', 'show', 'job']);
  t.deepEqual(letters.stdout.match(/^value: .*/gm), ['value: two']);
  t.regex(oneLine(letters.stdout), /last line of .*in.txt was read as a record .* has grown/);
  const { stdout } = await place.run(['verify', 'job']);
  t.regex(stdout, /\nPROVED: /);
});

test('a query over a single log waits for the end of a line, or for a stop', async (t) => {
  const place = new Place(t);
  const path = place.write('night.log', 'one\ntw');
  utimesSync(path, 0, 0);
  const words = ['sql', "FROM lines('night.log')", '--follow', '--name', 'rows', '--to', 'out.txt'];
  const running = place.start(words);
  await place.untilLines(1);
  appendFileSync(path, 'o\nthree');
  await place.untilLines(2);
  await place.done(t, ['stop', 'rows']);
  await running.ended;
  t.deepEqual(place.lines(), ['{"line":"one"}', '{"line":"two"}', '{"line":"three"}']);
});

test('a query reports a quote that is still open, or waits for it with --follow', async (t) => {
  const place = new Place(t);
  const path = place.write('in.csv', 'n,s\n1,a\n2,"b');
  const refused = await place.run(['sql', "FROM 'in.csv'"]);
  t.not(refused.code, 0);
  t.regex(refused.stderr, /a quote in .* is never closed/);
  const words = ['sql', "FROM 'in.csv'", '--follow', '--name', 'rows', '--to', 'out.txt'];
  const running = place.start(words);
  await place.untilLines(1);
  appendFileSync(path, '\nc"\n');
  await place.untilLines(2);
  await place.done(t, ['stop', 'rows']);
  await running.ended;
  t.deepEqual(place.lines(), ['{"n":1,"s":"a"}', '{"n":2,"s":"b\\nc"}']);
});
