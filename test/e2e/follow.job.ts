import {
  appendFileSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { gzipSync } from 'node:zlib';
import test from 'ava';
import { until } from '../helpers/poll.ts';
import { holdSources } from './helpers/held-sources.ts';
import { keepOpen } from './helpers/open-writer.ts';
import { Place, range, same } from './helpers/place.ts';

const sink = { file: 'out.txt', format: 'value' };

function followJob(place: Place): string[] {
  return place.job({ sources: [{ file: 'in.txt', follow: true }], stages: [same], sink });
}

test.serial(
  'a file that grows is followed line by line; half a line waits for its other half or a stop',
  async (t) => {
    const place = new Place(t);
    const path = place.write('in.txt', 'zero\none\nha');
    const close = keepOpen(t, path);
    const running = place.start(followJob(place));
    await place.untilLines(2);
    appendFileSync(path, 'lf\r');
    appendFileSync(path, '\ncarriage\rreturn\r');
    await place.untilLines(3);
    appendFileSync(path, '\n\nunfinished');
    await place.untilLines(5);
    close();
    const stopped = await place.run(['stop', 'job']);
    t.is(stopped.code, 0, stopped.stderr);
    t.regex(stopped.stdout, /^job job \(\w{8}\) is stopped: 6 records in, 6 out\n$/);
    const { code, stderr } = await running.ended;
    t.is(code, 0, stderr);
    t.regex(stderr, /\njob (is suspended|was stopped)\n/);
    t.is(place.text(), 'zero\none\nhalf\ncarriage\rreturn\n\nunfinished\n');
    t.regex((await place.run(['verify', 'job'])).stdout, /\nPROVED: /);
  },
);

test.serial('Ctrl-C rests a followed job, and the same command goes on where it was', async (t) => {
  const place = new Place(t);
  const path = place.write('in.txt', '');
  const words = followJob(place);
  const text = (from: number, to: number): string =>
    range(from, to)
      .map((i) => `line ${i}\n`)
      .join('');
  for (const round of range(0, 3)) {
    appendFileSync(path, text(20 * round, 20 * round + 10)); // while nobody reads
    const running = place.start(words);
    await place.untilLines(20 * round + 10);
    appendFileSync(path, text(20 * round + 10, 20 * round + 20));
    await place.untilLines(20 * round + 20);
    running.interrupt();
    const { code, stderr } = await running.ended;
    t.is(code, 0, stderr);
    if (round > 0) t.regex(stderr, /job job \(\w{8}\) resumed at in\.txt line \d+\n/);
    t.regex(stderr, /^Finishing in-flight records; press Ctrl-C again to quit now$/m);
    t.regex(stderr, /\nRun the same command again to resume\n$/);
    t.is(place.text(), text(0, 20 * round + 20));
  }
  const [job] = await place.list<{ state: string }[]>('jobs');
  t.is(job.state, 'suspended');
});

test.serial(
  'Ctrl-C in the middle of a finite source leaves with 130 and loses nothing',
  async (t) => {
    const place = new Place(t);
    const text = range(0, 150)
      .map((i) => `line ${i}\n`)
      .join('');
    place.write('in.txt', text);
    const words = place.job({ sources: ['in.txt'], rate: 20, stages: [same], sink });
    const release = holdSources(t, 5);
    const running = place.start(words);
    await place.untilLines(5);
    running.interrupt();
    const first = await running.ended;
    release();
    t.is(first.code, 130, first.stderr);
    t.true(place.lines().length < 150);
    t.regex(await place.doneSoon(t, words), /\) resumed at in\.txt line \d+\n/);
    t.is(place.text(), text);
  },
);

test.serial(
  'an at-least-once job goes on although one of its sources had ended before',
  async (t) => {
    const place = new Place(t);
    const lines = range(0, 150).map((i) => `line ${i}`);
    place.write('long.txt', `${lines.join('\n')}\n`);
    place.write('short.txt', 'short\n');
    const sources = [{ file: 'short.txt' }, { file: 'long.txt', rate: 20 }];
    const words = place.job({ sources, stages: [same], sink, exactlyOnce: false });
    const release = holdSources(t, 9);
    const running = place.start(words);
    await place.untilLines(10);
    running.interrupt();
    t.is((await running.ended).code, 130);
    release();
    await place.doneSoon(t, words);
    t.deepEqual([...new Set(place.lines())].sort(), [...lines, 'short'].sort());
  },
);

test.serial('a followed log is read on whatever becomes of its file', async (t) => {
  const place = new Place(t);
  const path = place.write('in.txt', 'one\ntwo\n');
  const running = place.start(followJob(place));
  await place.untilLines(2);
  renameSync(path, `${path}.1`);
  appendFileSync(`${path}.1`, 'of a writer that has not noticed\n');
  await place.untilLines(3);
  writeFileSync(path, 'renamed\n');
  await place.untilLines(4);
  writeFileSync(path, 'truncated, and longer than before\n');
  await place.untilLines(5);
  rmSync(path);
  writeFileSync(path, 'removed\n');
  await place.untilLines(6);
  running.interrupt();
  const { code, stderr } = await running.ended;
  t.is(code, 0, stderr);
  t.deepEqual(place.lines(), [
    'one',
    'two',
    'of a writer that has not noticed',
    'renamed',
    'truncated, and longer than before',
    'removed',
  ]);
});

test.serial(
  'half a line is no record when its file is cut, and one when it is renamed',
  async (t) => {
    const place = new Place(t);
    const path = place.write('in.txt', 'one\ntwo\nhal');
    keepOpen(t, path);
    const running = place.start(followJob(place));
    await place.untilLines(2);
    truncateSync(path, 4);
    await place.untilLines(3);
    appendFileSync(path, 'three, not fin');
    renameSync(path, `${path}.1`);
    writeFileSync(path, 'four\n');
    await place.untilLines(4);
    appendFileSync(`${path}.1`, 'ished\n');
    await place.untilLines(5);
    appendFileSync(`${path}.1`, 'the last words');
    await place.untilLines(6);
    running.interrupt();
    t.is((await running.ended).code, 4, running.stderr());
    t.deepEqual(place.lines(), [
      'one',
      'two',
      'one',
      'four',
      'three, not finished',
      'the last words',
    ]);
  },
);

test.serial('a log that was rotated while no job ran is read on in its old files', async (t) => {
  const place = new Place(t);
  const path = place.write('in.txt', 'one\ntwo\n');
  const words = followJob(place);
  const first = place.start(words);
  await place.untilLines(2);
  first.interrupt();
  await first.ended;
  appendFileSync(path, 'three\n');
  writeFileSync(`${path}.2.gz`, gzipSync(readFileSync(path)));
  writeFileSync(`${path}.1`, 'four\n');
  writeFileSync(path, 'five\n'); // the same file, with another content
  const second = place.start(words);
  await place.untilLines(5);
  second.interrupt();
  t.is((await second.ended).code, 0, second.stderr());
  t.deepEqual(place.lines(), ['one', 'two', 'three', 'four', 'five']);
});

test.serial('a link is followed to the file that it leads to next', async (t) => {
  const place = new Place(t);
  place.write('day-2026-01-01.txt', 'one\n');
  symlinkSync('day-2026-01-01.txt', place.path('in.txt'));
  const words = followJob(place);
  const turn = (day: string, text: string): void => {
    place.write(day, text);
    rmSync(place.path('in.txt'));
    symlinkSync(day, place.path('in.txt'));
  };
  const first = place.start(words);
  await place.untilLines(1);
  turn('day-2026-01-02.txt', 'two\n');
  await place.untilLines(2);
  first.interrupt();
  await first.ended;
  turn('day-2026-01-03.txt', 'three\n');
  turn('day-2026-01-04.txt', 'four\n');
  const second = place.start(words);
  await place.untilLines(4);
  second.interrupt();
  t.is((await second.ended).code, 0, second.stderr());
  t.deepEqual(place.lines(), ['one', 'two', 'three', 'four']);
});

test.serial('a running job names a listed column that no result has had', async (t) => {
  const place = new Place(t);
  const path = place.write('in.jsonl', '{"id": 1}\n');
  place.write(
    'load.py',
    `import rainstorm
rainstorm.jsonl('in.jsonl', follow=True).to('sqlite:out.db/t', columns=['id', 'note'])
rainstorm.run()
`,
  );
  const running = place.start(['run', 'load.py']);
  const absent = "no result for sqlite:out.db/t so far has the field 'note'";
  const status = async (): Promise<string> => (await place.run(['status', 'load'])).stdout;
  await until(() => running.stderr().includes(absent), { what: 'the note' });
  t.regex(await status(), new RegExp(`running .* ${absent}\n`));
  appendFileSync(path, '{"id": 2, "note": "late"}\n');
  await until(async () => /running .* -\n/.test(await status()), { what: 'a clean status' });
  await place.done(t, ['stop', 'load']);
  t.is((await running.ended).stderr.split(absent).length, 2, 'the note is printed once');
});

test.serial('an appended row in a code page is a dead letter for Python', async (t) => {
  const place = new Place(t);
  const sources = [
    ['csv', "csv('0.in', follow=True)", 'k\n', '%\n'],
    ['json', "jsonl('1.in', follow=True)", '', '{"k": "%"}\n'],
    ['declared', "jsonl('2.in', follow=True, encoding='utf-8')", '', '{"k": "%"}\n'],
    ['lines', "lines('3.in', follow=True)", '', '%\n'],
  ];
  const steps = sources.map(([name, source]) => `rainstorm.${source}.to('${name}.jsonl')\n`);
  place.write('cities.py', `import rainstorm\n${steps.join('')}rainstorm.run()\n`);
  for (const [i, [, , header, row]] of sources.entries())
    place.write(`${i}.in`, header + row.replace('%', 'Bonn'));
  const running = place.start(['run', 'cities.py']);
  await place.untilLines(1, 'csv.jsonl');
  for (const [i, [, , , row]] of sources.entries()) {
    const text = row.replace('%', 'Köln') + row.replace('%', 'Ulm');
    appendFileSync(place.path(`${i}.in`), text, 'latin1');
  }
  for (const [name, count] of Object.entries({ csv: 2, json: 2, declared: 3, lines: 3 }))
    await place.untilLines(count, `${name}.jsonl`);
  t.is((await place.run(['stop', 'cities'])).code, 4);
  await running.ended;
  for (const name of ['csv', 'json'])
    t.deepEqual(place.lines(`${name}.jsonl`), ['{"k": "Bonn"}', '{"k": "Ulm"}']);
  t.is(place.lines('declared.jsonl')[1], '{"k": "K\\udcf6ln"}');
  t.is(place.lines('lines.jsonl').length, 3);
  const { stdout } = await place.run(['dlq', 'ls', 'cities']);
  t.is(stdout.match(/not valid UTF-8/g)?.length, 2);
});
