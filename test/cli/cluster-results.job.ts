/** What becomes of the results of jobs that run in a cluster. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { silentLog } from '../../src/core/index.ts';
import { ClusterNode } from '../../src/node/index.ts';
import { oneLine } from '../helpers/one-line.ts';
import { tmpDir } from '../helpers/tmp-dir.ts';
import { command } from './helpers.ts';

const stages = `stages: [{ name: count, type: aggregate, run: count_by_column, args: ['0'], tasks: 2 }]`;

async function openNode(t: ExecutionContext, cwd: string): Promise<ClusterNode> {
  const node = await ClusterNode.open({
    data: join(cwd, 'data'),
    bind: '127.0.0.1',
    port: 0,
    join: [],
    keyFile: null,
    voters: 1,
    dropRate: 0,
    console: silentLog,
  });
  t.teardown(() => node.close());
  return node;
}

test('a cluster keeps the last results, goes on with them, replaces them and prints them', async (t) => {
  const cwd = tmpDir(t);
  const node = await openNode(t, cwd);
  const env = { RAINSTORM_CLUSTER: node.address };
  const run = async (source: string, sink: string, ...flags: string[]) => {
    const job = `name: count\nsources: [{ file: ${source} }]\n${stages}\nsink: ${sink}\n`;
    writeFileSync(join(cwd, 'job.yaml'), job);
    return command(cwd, ['run', 'job.yaml', '--quiet', ...flags], { env });
  };
  const table = async (): Promise<string> =>
    (await command(cwd, ['fs', 'cat', 'counts.txt'], { env })).stdout;
  for (const [name, text] of [
    ['one', 'b\na\nb\n'],
    ['two', 'c\nb\n'],
  ]) {
    await node.service.create(name);
    await node.service.append(name, Buffer.from(text));
  }
  const last = '{ file: counts.txt, keep: last, again: append }';
  const first = await run('one', last);
  t.is(first.code, 0, first.stderr);
  t.is(await table(), 'a: 1\nb: 2\n');
  const second = await run('two', last);
  t.is(second.code, 0, second.stderr);
  t.is(await table(), 'a: 1\nb: 1\nc: 1\n', 'keys that did not come again keep their line');
  t.regex(second.stderr, /a: 1\n +b: 1\n +c: 1/);

  const refused = await run('one', '{ file: counts.txt }', '--restart');
  t.is(refused.code, 2);
  t.is(await table(), 'a: 1\nb: 1\nc: 1\n');
  t.is((await run('two', '{ file: counts.txt, keep: last, again: replace }')).code, 0);
  t.is(await table(), 'b: 1\nc: 1\n');

  t.is((await run('one', "{ file: '-', keep: last }")).stdout, 'a: 1\nb: 2\n');
  const all = await run('one', "{ file: '-' }");
  t.deepEqual(all.stdout.split('\n').sort(), ['', 'a: 1', 'b: 1', 'b: 2']);
  const missing = await command(cwd, ['run', 'missing.py'], { env });
  t.regex(missing.stderr, /missing\.py was not found/);
  const piped = await run("'-'", "{ file: '-' }");
  t.is(piped.code, 2);
  t.regex(
    oneLine(piped.stderr),
    /cannot read stdin; create a file with `rainstorm fs create NAME .*`, .*`rainstorm fs append NAME/,
  );
});

test('a cluster derives CSV columns from the results, and reports what does not fit', async (t) => {
  const cwd = tmpDir(t);
  const node = await openNode(t, cwd);
  const env = { RAINSTORM_CLUSTER: node.address };
  const shape = "rows.transform(lambda row: {'id': row.id, row.field: 'a\\nb'})";
  writeFileSync(
    join(cwd, 'shape.py'),
    `import rainstorm\nrows = rainstorm.csv(header=True)\n${shape}\nrows.run()\n`,
  );
  for (const [name, rows] of [
    ['one', '1,x\n=2,y\n'],
    ['two', '3,z\n'],
  ]) {
    await node.service.create(name);
    await node.service.append(name, Buffer.from(`id,field\n${rows}`));
  }
  const run = (source: string, file: string) => {
    const job = `sources: [{ file: ${source} }]
stages: [{ name: shape, type: transform, run: shape.py }]
sink: { file: '${file}', format: csv, again: append, spreadsheet: false }
`;
    writeFileSync(join(cwd, 'job.yaml'), job);
    return command(cwd, ['run', 'job.yaml', '--quiet'], { env });
  };
  const expected = 'id,x,y\n1,"a\nb",\n=2,,"a\nb"\n';
  const printed = await run('one', '-');
  t.is(printed.stdout, expected, printed.stderr);
  t.is((await run('one', 'out.csv')).code, 0);
  const late = await run('two', 'out.csv');
  t.is(late.code, 1);
  t.regex(late.stderr, /cannot append to out\.csv: a result has the field 'z'/);
  t.is((await command(cwd, ['fs', 'cat', 'out.csv'], { env })).stdout, expected);
});

test('a cluster refuses columns between semicolons unless the format is declared', async (t) => {
  const cwd = tmpDir(t);
  const env = { RAINSTORM_CLUSTER: (await openNode(t, cwd)).address };
  writeFileSync(join(cwd, 'in.txt'), 'a;1\na;2\n');
  const run = (source: string) => {
    const job = `sources: [{ ${source} }]\n${stages}\nsink: { file: 'hydfs:counts' }\n`;
    writeFileSync(join(cwd, 'job.yaml'), job);
    return command(cwd, ['run', 'job.yaml', '--quiet'], { env });
  };
  t.regex((await run('file: in.txt')).stderr, /separated by ';', not by commas/);
  t.like(await run('file: in.txt, format: csv'), { code: 0 });
  t.is((await command(cwd, ['fs', 'cat', 'counts'], { env })).stdout, 'a: 1\na: 2\n');
});
