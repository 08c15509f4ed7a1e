import { execFileSync } from 'node:child_process';
import {
  appendFileSync,
  copyFileSync,
  mkdirSync,
  renameSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import test from 'ava';
import { oneLine } from '../helpers/one-line.ts';
import { scaled } from '../helpers/soak.ts';
import { holdSources } from './helpers/held-sources.ts';
import { copiedLines, type SourceFile, sortedLines } from './helpers/oracle.ts';
import { Place, range, same } from './helpers/place.ts';

const LINE_MAX = 16 * 1024 * 1024;

const shapes: readonly SourceFile[] = [
  { name: 'plain.txt', bytes: Buffer.from('one\ntwo\nthree\n') },
  { name: 'no newline at the end.txt', bytes: Buffer.from('one\n\nlast') },
  { name: 'crlf.txt', bytes: Buffer.from('a\r\n\r\nb\r\r\nlo\rne\n\rfirst\r\nlast\r') },
  { name: 'empty.txt', bytes: Buffer.alloc(0) },
  { name: 'only newlines.txt', bytes: Buffer.from('\n'.repeat(5000)) },
  { name: 'one newline', bytes: Buffer.from('\n') },
  { name: 'Straßenschilder ü 標識.csv', bytes: Buffer.from('Große Straße,標識\n"x, y"\n') },
  { name: "it's #1: a-b.txt", bytes: Buffer.from('key: value\nforward\nfilter\nvalue: \n') },
  { name: 'bytes.bin', bytes: Buffer.from(range(0, 4 * 256).map((i) => (i * 7) & 0xff)) },
  { name: 'sub/in.txt', bytes: Buffer.from('below\n') },
];

test.serial(
  'lines of any bytes in any number of files become `<file>:<line>` and the line',
  async (t) => {
    const place = new Place(t);
    for (const { name, bytes } of shapes) place.write(name, bytes);
    const said = await place.done(
      t,
      place.job({
        sources: shapes.map(({ name }) => ({ file: name, format: 'lines' })),
        stages: [{ ...same, tasks: 2 }],
      }),
    );
    const expected = copiedLines(shapes);
    t.deepEqual(sortedLines(place.bytes()), expected);
    t.true(said.includes(`records in   ${expected.length.toLocaleString('en')}\n`), said);
  },
);

test.serial(
  'a job over nothing but an empty file is done and leaves an empty destination',
  async (t) => {
    const place = new Place(t);
    place.write('in.txt', '');
    await place.done(t, place.job({ sources: ['in.txt'], stages: [same] }));
    t.is(place.text(), '');
  },
);

test.serial('files of HyDFS are read and written under their names', async (t) => {
  const place = new Place(t);
  await place.run(['fs', 'create', 'dir/in put.txt']);
  await place.run(['fs', 'append', 'dir/in put.txt', '-'], 'one\r\ntwo\nlast');
  await place.done(
    t,
    place.job({
      sources: ['hydfs:dir/in put.txt'],
      stages: [same],
      sink: { file: 'hydfs:dir/out', format: 'tsv' },
    }),
  );
  const { stdout } = await place.run(['fs', 'cat', 'dir/out']);
  t.deepEqual(
    stdout.split('\n').sort(),
    ['', ...['one', 'two', 'last'].map((v, i) => `hydfs:dir/in put.txt:${i}\t${v}`)].sort(),
  );
  t.deepEqual(place.files(), ['job.yaml']);
});

for (const transport of scaled(['tcp'], ['in-process', 'tcp'])) {
  test.serial(`a line of 16 MiB passes every layer (${transport})`, async (t) => {
    const place = new Place(t);
    const long = Buffer.alloc(LINE_MAX, 'x');
    long[0] = 0xff;
    long[LINE_MAX - 1] = 0x0d; // a lone CR is a part of the line
    place.write('in.bin', Buffer.concat([Buffer.from('short\n'), long, Buffer.from('\r\nshort')]));
    const words = place.job({
      sources: [{ file: 'in.bin', format: 'lines' }],
      stages: [same, { name: 'keep', type: 'aggregate', run: 'identity' }],
      sink: { file: 'out.bin', format: 'value' },
    });
    await place.done(t, [...words, '--transport', transport, '--sync', 'os']);
    const expected = Buffer.concat([Buffer.from('short\n'), long, Buffer.from('\nshort\n')]);
    t.is(Buffer.compare(place.bytes('out.bin'), expected), 0);
  });
}

for (const [what, ending] of [
  ['with', '\n'],
  ['without', ''],
]) {
  test.serial(
    `a line of 16 MiB and a byte is refused by its number (${what} a newline)`,
    async (t) => {
      const place = new Place(t);
      const tooLong = Buffer.alloc(LINE_MAX + 1, 'x').toString('latin1') + ending;
      place.write('in.txt', `zero\none\n${tooLong}`);
      const ended = await place.run(place.job({ sources: ['in.txt'], stages: [same] }));
      t.is(ended.code, 1);
      t.regex(
        oneLine(ended.stderr),
        /rainstorm: the job job failed: job\/source\[0\]: line 3 of in\.txt is longer than 16 MiB; split it .*\n$/,
      );
    },
  );
}

test.serial(
  'a source that shrinks or changes while it is read is an error, never a mixture',
  async (t) => {
    const changes: readonly (readonly [RegExp, (path: string, text: string) => void])[] = [
      [
        /its original content was modified|what was already read is different/,
        (p, text) => writeFileSync(p, `${text.replaceAll('l', 'k')}new\n`),
      ],
      [/it shrank from \d+ to 4 bytes/, (p) => writeFileSync(p, 'new\n')],
      [/it was modified/, (p, text) => writeFileSync(p, text.replaceAll('l', 'k'))],
    ];
    for (const [how, change] of changes) {
      const place = new Place(t);
      const text = range(0, 150)
        .map((i) => `line ${i}\n`)
        .join('');
      const path = place.write('in.txt', text);
      const release = holdSources(t, 2);
      const running = place.start(
        place.job({ sources: [{ file: 'in.txt', rate: 20 }], stages: [same] }),
      );
      await place.untilLines(2);
      change(path, text);
      release();
      const { code, stderr } = await place.soon(running);
      t.is(code, 1);
      t.regex(
        oneLine(stderr),
        /rainstorm: the job job failed: job\/source\[0\]: the source .*in\.txt changed while .*: /,
      );
      t.regex(oneLine(stderr), how);
    }
  },
);

const stream = (value: string): string => `import rainstorm
rows = rainstorm.jsonl()
@rows.aggregate
def total(row, total=0): return total + ${value}
rows.run()
`;

test.serial(
  'a job that failed at a mistake in its file begins anew with the corrected one',
  async (t) => {
    const place = new Place(t);
    place.write('in.csv', 'n,text\n1,"open\n2,b\n');
    const source = { file: 'in.csv', format: 'csv' };
    const words = place.job({
      sources: [source],
      stages: [same],
      sink: { file: 'out.txt', format: 'value' },
    });
    const failed = await place.run(words);
    t.is(failed.code, 1);
    t.regex(oneLine(failed.stderr), /a quote in record .* is never closed; close or remove it/);
    t.is((await place.run(words)).code, 1, 'the same file fails again');
    place.write('in.csv', 'n,text\n1,closed\n2,b\n');
    await place.done(t, words);
    t.deepEqual(place.lines(), ['{"n":"1","text":"closed"}', '{"n":"2","text":"b"}']);

    place.write('sum.py', stream('row.n'));
    place.write('in.jsonl', `${'{"n":1}\n'.repeat(1200)}{"n"}\n`);
    t.is((await place.run(['run', 'sum.py', 'in.jsonl'])).code, 1);
    place.write('sum.py', stream('row["n"]'));
    place.write('in.jsonl', '{"n":1}\n'.repeat(1201));
    const { stdout, stderr } = await place.run(['run', 'sum.py', 'in.jsonl']);
    t.is(stdout, '{"total": 1201}\n', stderr);
  },
);

test.serial(
  'a source that is put back from a copy with the same content is the same',
  async (t) => {
    const place = new Place(t);
    const lines = range(0, 150).map((i) => `line ${i}`);
    const path = place.write('in.txt', `${lines.join('\n')}\n`);
    const sink = { file: 'out.txt', format: 'value' };
    const words = place.job({ sources: [{ file: 'in.txt', rate: 20 }], stages: [same], sink });
    const putBack = (): void => {
      copyFileSync(path, `${path}.copy`);
      renameSync(`${path}.copy`, path);
    };
    const release = holdSources(t, 5);
    const first = place.start(words);
    await place.untilLines(5);
    putBack(); // while it is read
    first.interrupt();
    t.is((await first.ended).code, 130);
    release();
    putBack(); // and while nobody reads it
    await place.doneSoon(t, words);
    t.deepEqual(place.lines(), lines);
  },
);

test.serial('a log that grows is read up to the last whole line that it had', async (t) => {
  const place = new Place(t);
  const lines = range(0, 150).map((i) => `line ${i}`);
  const path = place.write('app.log', `${lines.join('\n')}\nhalf of`);
  const job = place.job({
    sources: [{ file: 'app.log', rate: 20 }],
    stages: [same],
    sink: { file: 'out.txt', format: 'value' },
  });
  const release = holdSources(t, 5);
  const first = place.start(job);
  await place.untilLines(5);
  appendFileSync(path, ' a line\nnew\n');
  first.interrupt();
  t.is((await first.ended).code, 130);
  release();
  appendFileSync(path, 'newer\n');
  t.regex(await place.doneSoon(t, job), /^app\.log has grown since this job started, .*--restart/m);
  t.deepEqual(place.lines(), lines);
  t.regex((await place.run(['verify', 'job'])).stdout, /^PROVED/m);
});

test.serial(
  'a file of HyDFS that grows while it is read ends where it ended at the start',
  async (t) => {
    const place = new Place(t);
    await place.run(['fs', 'create', 'in']);
    const text = range(0, 150)
      .map((i) => `line ${i}\n`)
      .join('');
    await place.run(['fs', 'append', 'in', '-'], text);
    const release = holdSources(t, 2);
    const running = place.start(
      place.job({
        sources: [{ file: 'hydfs:in', rate: 20 }],
        stages: [same],
        sink: { file: 'out.txt', format: 'value' },
      }),
    );
    await place.untilLines(2);
    await place.run(['fs', 'append', 'in', '-'], 'more\n');
    release();
    const { code, stderr } = await place.soon(running);
    t.is(code, 0, stderr);
    t.is(place.text(), text);
  },
);

test.serial('what is no readable file is refused before there is a job', async (t) => {
  const place = new Place(t);
  mkdirSync(place.path('folder'));
  execFileSync('mkfifo', [place.path('pipe')]);
  place.write('file', '');
  symlinkSync('loop', place.path('loop'));
  symlinkSync('nowhere', place.path('dangling'));
  const refusals: readonly (readonly [string, RegExp])[] = [
    ['missing.txt', /the source \S+\/missing\.txt does not exist; check the path, .*/],
    ['dangling', /the source \S+\/dangling does not exist; .*/],
    ['folder', /the folder folder contains no files; .*/],
    ['pipe', /the source \S+\/pipe cannot be read \(it is not a regular file\); .*/],
    ['/dev/null', /the source \/dev\/null cannot be read \(it is not a regular file\); .*/],
    [
      'file/below',
      /the source \S+\/file\/below cannot be read \(ENOTDIR: .* sqlite:FILE\/TABLE\); .*/,
    ],
    ['loop', /the source \S+\/loop cannot be read \(ELOOP: .*\); .*/],
    ['hydfs:missing', /the source hydfs:missing does not exist; .*/],
  ];
  const before = place.files();
  for (const [file, says] of refusals) {
    const { code, stderr } = await place.run(place.job({ sources: [file], stages: [same] }));
    t.is(code, 2, stderr);
    t.regex(oneLine(stderr), new RegExp(`^rainstorm: ${says.source}\n$`));
  }
  t.deepEqual(await place.list('jobs'), []);
  t.deepEqual(await place.list('fs', 'ls'), []);
  t.deepEqual(place.files(), [...before, 'job.yaml'].sort());
});
