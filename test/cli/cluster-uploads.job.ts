/** The command of a local run on a cluster: local input is uploaded, and `--to` gets a local copy. */
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { PassThrough } from 'node:stream';
import { gunzipSync } from 'node:zlib';
import test from 'ava';
import { ClusterMark } from '../../src/cli/cluster-mark.ts';
import { randomId, silentLog, systemRandom } from '../../src/core/index.ts';
import {
  clusterSpec,
  parseJobFile,
  printedFileName,
  sinksOf,
  supportedFeatures,
  uploadedName,
} from '../../src/job/index.ts';
import { ClusterNode } from '../../src/node/index.ts';
import { type Ended, Place, same } from '../e2e/helpers/place.ts';
import { oneLine } from '../helpers/one-line.ts';
import { until } from '../helpers/poll.ts';

const data = mkdtempSync(join(tmpdir(), 'rainstorm-uploads-'));
let node: ClusterNode;

test.before(async () => {
  const alone = { bind: '127.0.0.1', port: 0, join: [], keyFile: null, voters: 1, dropRate: 0 };
  node = await ClusterNode.open({ ...alone, data, console: silentLog });
});

test.after.always(async () => {
  await node.close();
  rmSync(data, { recursive: true });
});

const there = (...words: string[]): string[] => [...words, '--cluster', node.address];
const sorted = ({ stdout }: Ended): string[] => stdout.trimEnd().split('\n').sort();

async function store(name: string, text: string): Promise<void> {
  await node.service.create(name);
  await node.service.append(name, Buffer.from(text));
}

const UPPER = `import rainstorm
lines = rainstorm.lines()
lines.transform(lambda line: line.upper())
lines.run()
`;

test.serial('files, folders, patterns and paths give the records of a local run', async (t) => {
  const place = new Place(t);
  const files = [
    'one.txt',
    'days/1.txt',
    'days/2.txt',
    'days/.hidden',
    'a.log',
    'b.log',
    'x/y.txt',
  ];
  for (const name of files) place.write(name, `in ${name}\n`);
  const sources = ['one.txt', 'days', '*.log', './x/y.txt', place.write('far/z.txt', 'far\n')];
  const words = place.job({ name: 'kinds', sources, stages: [same], sink: '-' });
  const local = await place.run(words);
  t.is(sorted(local).length, 7, local.stderr);
  t.deepEqual(sorted(await place.run(there(...words))), sorted(local));
  t.is((await place.run(there('verify', 'kinds'))).code, 0);

  place.write('days/2.txt', 'changed\n');
  t.regex((await place.run(there(...words))).stdout, /changed/);
  const uploaded = async () =>
    (await node.service.list('')).filter(({ name }) => /upload/.test(name));
  t.is((await uploaded()).length, 7, 'those of the first run are gone');
  await place.done(t, there('clean', 'kinds', '--yes'));
  t.deepEqual(await uploaded(), []);
});

test.serial('the copy of -o is compressed, and --print shows its text', async (t) => {
  const place = new Place(t);
  place.write('loud.py', UPPER);
  place.write('soft.txt', 'one\n');
  const words = there('run', 'loud.py', 'soft.txt', '-o', 'loud.txt.gz', '--print', '--silent');
  t.like(await place.run(words), { code: 0, stdout: 'ONE\n', stderr: '' });
  t.is(gunzipSync(place.bytes('loud.txt.gz')).toString(), 'ONE\n');
  await place.done(t, there('clean', 'loud', '--yes'));
});

test.serial('a name in HyDFS keeps its meaning, and a path means the local file', async (t) => {
  const place = new Place(t);
  await store('both.txt', 'stored\n');
  place.write('both.txt', 'on this machine\n');
  const run = (file: string): Promise<Ended> => {
    const sink = { file: '-', format: 'value' };
    return place.run(there(...place.job({ name: 'both', sources: [file], stages: [same], sink })));
  };
  const named = await run('both.txt');
  t.is(named.stdout, 'stored\n');
  t.regex(named.stderr, /both\.txt is read from HyDFS, .* write \.\/both\.txt/);
  t.is((await run('./both.txt')).stdout, 'on this machine\n');
  t.regex((await run('./none.txt')).stderr, /the source \.\/none\.txt does not exist/);
});

test.serial(
  'paths in a Python file are uploaded, and --to is copied but overwrites nothing',
  async (t) => {
    const place = new Place(t);
    place.write('upper.py', UPPER.replace('lines()', "lines('in/words.txt')"));
    place.write('in/words.txt', 'one\n');
    const words = there('run', 'upper.py', '--to', 'upper.txt');
    await place.done(t, words);
    t.is(place.text('upper.txt'), 'ONE\n');
    place.write('in/words.txt', 'two\n');
    await place.done(t, words);
    t.is(place.text('upper.txt'), 'TWO\n', 'the copy of an earlier run is replaced');
    await place.done(t, there('fs', 'get', 'upper.txt'));

    place.write('upper.txt', 'own\n');
    t.is((await place.run(there('fs', 'get', 'upper.txt'))).code, 2);
    const refused = await place.run(words);
    t.regex(refused.stderr, /upper\.txt already exists/);
    t.is(refused.code, 2);
    const path = there('run', 'upper.py', '--to', place.path('upper.txt'));
    t.regex((await place.run(path)).stderr, /upper\.txt already exists/);
    t.is(place.text('upper.txt'), 'own\n');
    await place.done(t, [...path, '--overwrite']);
    t.is(place.text('upper.txt'), 'TWO\n');
    const onInput = await place.run(
      there('run', 'upper.py', '--to', './in/words.txt', '--overwrite'),
    );
    t.is(onInput.code, 2, onInput.stderr);
    t.is(place.text('in/words.txt'), 'two\n');
  },
);

test.serial('a retry reads the upload again, and brings the copy up to date', async (t) => {
  const place = new Place(t);
  const script = (parse: string): string => `import rainstorm
lines = rainstorm.lines()
lines.transform(${parse})
@lines.aggregate()
def total(n, total=0):
    return total + n
lines.run()
`;
  place.write('sum.py', script('lambda line: int(line)'));
  place.write('sum.txt', '1\n#20\n');
  await place.doneWithLetters(t, there('run', 'sum.py', 'sum.txt', '--to', 'sum.jsonl'));
  t.is(place.text('sum.jsonl'), '{"total": 1}\n');
  place.write('sum.py', script("lambda line: int(line.strip('#'))"));
  await place.done(t, there('dlq', 'retry', 'sum'));
  t.is(place.text('sum.jsonl'), '{"total": 21}\n');
});

test.serial('the copy of a followed job grows, and a local file cannot be followed', async (t) => {
  const place = new Place(t);
  place.write('live.py', UPPER);
  place.write('local.log', 'one\n');
  const refused = await place.run(
    there('run', 'live.py', 'local.log', '--follow', '--to', 'live.txt'),
  );
  t.is(refused.code, 2);
  t.regex(refused.stderr, /cannot follow or reload the local file local\.log/);
  t.false(existsSync(place.path('live.txt')));

  await store('live.log', 'one\n');
  const run = place.start(there('run', 'live.py', 'live.log', '--follow', '--to', 'live.txt'));
  await place.untilLines(1, 'live.txt');
  await node.service.append('live.log', Buffer.from('two\n'));
  await place.untilLines(2, 'live.txt');
  await node.service.stop('live', 'drain');
  t.is((await run.ended).code, 0);
  t.is(place.text('live.txt'), 'ONE\nTWO\n');
});

test.serial('a run fails if another program takes the place of its local copy', async (t) => {
  const place = new Place(t);
  const taken = JSON.stringify(place.path('taken.txt'));
  place.write('taking.txt', 'one\n');
  place.write(
    'taking.py',
    `import pathlib, rainstorm
rainstorm.lines().filter(lambda line: pathlib.Path(${taken}).write_text('mine')).run()
`,
  );
  const { code, stderr } = await place.run(
    there('run', 'taking.py', 'taking.txt', '-o', 'taken.txt'),
  );
  t.not(code, 0);
  t.regex(oneLine(stderr), /taken\.txt.*another program has changed it/);
  t.is(place.text('taken.txt'), 'mine');
  await place.done(t, there('clean', 'taking', '--yes'));
});

test.serial('a followed job continues on stdout, but attach prints everything', async (t) => {
  const place = new Place(t);
  await store('counts.csv', 'n\n1\n');
  const query = ['sql', "FROM 'hydfs:counts.csv'", '--follow', '--format', 'csv'];
  const run = there(...query, '--name', 'counts');
  const printed = async (words: readonly string[], last: string): Promise<string> => {
    const running = place.start(words);
    await until(() => running.stdout().endsWith(`${last}\n`), { what: `the row ${last}` });
    running.interrupt();
    const { code, stdout, stderr } = await running.ended;
    t.is(code, 0, stderr);
    return stdout;
  };
  t.is(await printed(run, '1'), 'n\n1\n');
  await node.service.append('counts.csv', Buffer.from('2\n'));
  t.is(await printed(there('attach', 'counts'), '2'), 'n\n1\n2\n');
  t.is(await printed(run, '2'), '2\n');
  await node.service.append('counts.csv', Buffer.from('3\n'));
  t.is(await printed(run, '3'), '3\n');
  await place.done(t, there('stop', 'counts'));
});

test.serial(
  'the mark of printed results moves on to a new file when its own is full',
  async (t) => {
    const spec = parseJobFile(
      `{sources: [{file: a}], stages: [${JSON.stringify(same)}], sink: {file: '-'}}`,
      'job.yaml',
      '/',
    );
    const [output] = sinksOf({ id: randomId(systemRandom), spec });
    const open = () => ClusterMark.open(node.service, output, new PassThrough() as never);
    const columns = ['c'.repeat(100_000)];
    const mark = await open();
    for (let bytes = 1; bytes <= 4; bytes++) await mark.store(bytes, columns);
    t.like(await open(), { start: 4, columns });
    const files = await node.service.list(printedFileName(output));
    t.deepEqual(
      files.map(({ name }) => name),
      [`${printedFileName(output)}.1`],
    );
    await node.service.remove(files[0].name);
  },
);

test.serial(
  'an unfinished job resumes over its upload only while the file is unchanged',
  async (t) => {
    const place = new Place(t);
    await store('ticks.txt', 'tick\n');
    place.write('table.txt', 'old\n');
    const sources = [{ file: 'ticks.txt', follow: true }, 'table.txt'];
    const words = there(
      ...place.job({ name: 'stale', sources, stages: [same], sink: 'stale.txt' }),
      '--detach',
    );
    await place.done(t, words);
    t.regex(await place.done(t, words), /is already running/);
    place.write('table.txt', 'new\n');
    const refused = await place.run(words);
    t.is(refused.code, 2);
    t.regex(oneLine(refused.stderr), /table\.txt has changed since it was uploaded .* --restart/);
    t.regex(await place.done(t, [...words, '--restart']), /starts/);
    await node.service.stop('stale', 'now');
  },
);

test.serial('an update keeps the upload of a changed table only with --keep-state', async (t) => {
  const place = new Place(t);
  place.write('prices.csv', 'item,price\ntea,3\n');
  place.write(
    'priced.py',
    `import rainstorm
sales = rainstorm.jsonl('sales.log', follow=True)
@sales.join(rainstorm.csv('prices.csv'), key='item')
def priced(sale, price):
    return price
sales.run()
`,
  );
  await store('sales.log', '{"item": "tea"}\n');
  await place.done(t, there('run', 'priced.py', '-o', 'hydfs:priced.jsonl', '--detach'));
  place.write('prices.csv', 'item,price\ntea,4\n');
  const refused = await place.run(there('update', 'priced'));
  t.is(refused.code, 2);
  t.regex(refused.stderr, /cannot reload prices\.csv: it has changed/);
  await place.done(t, there('update', 'priced', '--keep-state'));
  await node.service.stop('priced', 'now');
});

test.serial('a node refuses an upload that was cut off', async (t) => {
  const text = JSON.stringify({
    sources: [{ file: 'cut.txt' }],
    stages: [same],
    sink: { file: '-' },
  });
  const spec = clusterSpec(parseJobFile(text, 'cut.yaml', data, () => false));
  const id = randomId(systemRandom);
  const whole = { isSet: false, files: 1, bytes: 8, digest: '' };
  const upload = { ...whole, path: 'cut.txt', job: id, number: 0, root: '' };
  await store(uploadedName(upload, 'cut.txt'), 'one\n');
  const client = { features: [...supportedFeatures()], hasStream: false };
  const request = { spec, id, client, uploads: [upload], overwrite: false, restart: false };
  await t.throwsAsync(node.service.submit(request), { code: 'UPLOAD_INCOMPLETE' });
});
