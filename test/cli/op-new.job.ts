/** `rainstorm op new`: the file that it writes runs at once, and passes its own test. */
import { execFile } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { gzipSync } from 'node:zlib';
import test from 'ava';
import { NEEDED_MODULES } from '../../src/cli/commands/op-new.ts';
import { starter } from '../../src/cli/starter.ts';
import { Place } from '../e2e/helpers/place.ts';
import { oneLine } from '../helpers/one-line.ts';
import { projectRoot } from '../helpers/processes.ts';

/** The results of a stream over a source of the folder. */
async function results(place: Place, script: string, data: string): Promise<unknown[]> {
  const { code, stdout, stderr } = await place.run(['run', script, data]);
  if (code !== 0) throw new Error(stderr);
  return stdout
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line));
}

/** Runs the test that is in a Python file, as pytest does. */
async function passes(place: Place, module: string): Promise<void> {
  const env = { ...process.env, PYTHONPATH: join(projectRoot, 'operators') };
  const call = `import ${module}; ${module}.test_count()`;
  await promisify(execFile)('python3', ['-c', call], { cwd: place.dir, env });
}

test('a file for a table groups by one of its columns', async (t) => {
  const place = new Place(t);
  const rows = Array.from({ length: 30 }, (_, i) => `${i};${['Öl', 'Gas'][i % 2]};x`);
  place.write('preise.csv', `nr;Art "neu";egal\n${rows.join('\n')}\n`);
  const made = await place.run(['op', 'new', 'preise', 'preise.csv']);
  t.is(made.stdout, 'created preise.py; try it with `rainstorm run preise.py preise.csv`\n');
  const { code, stdout, stderr } = await place.run(['run', 'preise.py', 'preise.csv']);
  t.is(code, 0, stderr);
  t.deepEqual(
    stdout
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line).count),
    [15, 15],
  );
  await passes(place, 'preise');
  const again = await place.run(['op', 'new', 'preise.py']);
  t.is(again.code, 2);
  t.regex(again.stderr, /the file preise\.py already exists/);
});

test('a file for text counts words', async (t) => {
  const place = new Place(t);
  place.write('log.txt', 'GET a\nPUT b\n\nGET c\n');
  t.is((await place.run(['op', 'new', 'words', 'log.txt'])).code, 0);
  const { stdout } = await place.run(['run', 'words.py', 'log.txt']);
  t.deepEqual(
    stdout
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line)),
    [
      { word: 'GET', count: 2 },
      { word: 'PUT', count: 1 },
    ],
  );
  await passes(place, 'words');
});

test('a file for packed tables in a folder reads them all', async (t) => {
  const place = new Place(t);
  place.write('days/1.csv.gz', gzipSync('at\tkind\n1\tx\n2\ty\n3\tx\n'));
  place.write('days/2.csv.gz', gzipSync('at\tkind\n4\tx\n'));
  const made = await place.run(['op', 'new', 'kinds', 'days/*.gz']);
  t.regex(made.stdout, /`rainstorm run kinds\.py 'days\/\*\.gz'`/);
  const expected = [
    { kind: 'x', count: 3 },
    { kind: 'y', count: 1 },
  ];
  t.deepEqual(await results(place, 'kinds.py', 'days/*.gz'), expected);
  t.is((await place.run(['op', 'new', 'folder', 'days'])).code, 0);
  t.is(place.text('folder.py').replaceAll('folder', 'kinds'), place.text('kinds.py'));
});

test('a file for JSON, for a table without a header and for one column finds their fields', async (t) => {
  const place = new Place(t);
  place.write(
    'events.log',
    '{"id":1,"in":{},"is":"a"}\n{"id":2,"in":{},"is":"b"}\n{"id":3,"in":{},"is":"a"}',
  );
  place.write('several.json', JSON.stringify([{ is: 'a' }, { is: 'b' }, { is: 'a' }], null, 1));
  place.write('plain.csv', '1,7,1\n2,8,4\n3,7,9\n');
  place.write('one.csv', 'mail\nx@y\nz@y\nx@y\n');
  const found = {
    events: 'events.log',
    several: 'several.json',
    plain: 'plain.csv',
    one: 'one.csv',
  };
  const fields = { events: 'is', several: 'is', plain: '1', one: 'mail' };
  for (const [name, data] of Object.entries(found)) {
    t.is((await place.run(['op', 'new', name, data])).code, 0);
    const field = fields[name as keyof typeof fields];
    const counts = (await results(place, `${name}.py`, data)) as Record<string, unknown>[];
    t.deepEqual(Object.keys(counts[0]), [field, 'count']);
    t.deepEqual(
      counts.map(({ count }) => count),
      [2, 1],
    );
    await passes(place, name);
  }
});

test('a file for one JSON object goes through the list in it, by a field whose values repeat', (t) => {
  const items = [1, 2, 3].map((id) => ({ id, tags: [{ a: 1 }], name: `"]${id}`, kind: 'x' }));
  const text = JSON.stringify({ meta: { rows: [{}] }, note: '[{', data: items, more: 1 }, null, 1);
  const made = (sample: string, isAll: boolean): string =>
    starter('a.py', { name: 'a.json', sample: Buffer.from(sample), isAll });
  const script = made(text, true);
  t.regex(script, /def unnest\(document\):\n {4}yield from document\["data"\]\n/);
  t.regex(script, /key="kind"\)/);
  t.is(
    made(text.slice(0, text.indexOf('"id": 3')), false),
    script,
    'of which only the beginning is seen',
  );
  t.regex(made(JSON.stringify(items), true), /jsonl\(\)\n\n@records\.filter[\s\S]*key="kind"\)/);
});

test('a name that would hide a module which the package needs is refused, or named as the cause', async (t) => {
  const place = new Place(t);
  const made = await place.run(['op', 'new', 'json']);
  t.is(made.code, 2);
  t.regex(made.stderr, /a script named json\.py would shadow the module json/);
  place.write('json.py', 'import json\nimport rainstorm\nrainstorm.jsonl().run()\n');
  place.write('in.jsonl', '1\n');
  const { code, stderr } = await place.run(['run', 'json.py', 'in.jsonl']);
  t.is(code, 1);
  t.regex(oneLine(stderr), /\njson\.py shadows the Python module json; rename the file/);
});

test('the names that are refused are those of the modules which the package imports', (t) => {
  const folder = join(projectRoot, 'operators/rainstorm');
  const imported = readdirSync(folder)
    .filter((name) => name.endsWith('.py'))
    .flatMap((name) => [
      ...readFileSync(join(folder, name), 'utf8').matchAll(/^\s*(?:from|import) ([a-z]\w*)/gm),
    ])
    .map(([, name]) => name);
  const builtIn = /^(?:builtins|gc|itertools|marshal|sys|time)$/; // Python looks for no file
  t.deepEqual(
    [...new Set(imported)].filter((name) => !builtIn.test(name) && !NEEDED_MODULES.has(name)),
    ['socket', 'fcntl'],
    'earlier releases accept these names; one is only for types, and one only for macOS',
  );
});
