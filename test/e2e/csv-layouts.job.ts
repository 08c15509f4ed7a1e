/** The files of a folder reach Python as CSV text, each with its own columns. */
import test from 'ava';
import { holdSources } from './helpers/held-sources.ts';
import { Place, range } from './helpers/place.ts';

const FILES = {
  'stock/site=north/a.csv': 'item,count,note\nbolt,4,"two\nlines"\n\nnut,x,"a ""b"""\npin,1\n',
  'stock/site=south/b.csv': 'count;item\n7;clip\ny;hook\n',
};

function script(count: string): string {
  return `import rainstorm
stock = rainstorm.csv(null_padding=True)
@stock.transform
def line(row):
    return f'{row.site} {row.item} {${count}} {row.get("note")!r}'
stock.run()
`;
}

test('the files of a folder keep their own columns, also when their dead letters are retried', async (t) => {
  const place = new Place(t);
  for (const [name, text] of Object.entries(FILES)) place.write(name, text);
  place.write('stock.py', script('int(row["count"])'));
  await place.run(['run', 'stock.py', 'stock', '--to', 'out.txt']);
  const letters = await place.list<{ id: string; value: string }[]>('dlq', 'show', 'stock');
  t.deepEqual(
    letters.map(({ id, value }) => [id, value]),
    [
      ['stock/site=north/a.csv:2', '{"item":"nut","count":"x","note":"a \\"b\\"","site":"north"}'],
      ['stock/site=south/b.csv:1', '{"count":"y","item":"hook","site":"south"}'],
    ],
  );
  place.write('stock.py', script('row["count"]'));
  await place.done(t, ['dlq', 'retry', 'stock']);
  t.deepEqual(place.lines(), [
    "north bolt 4 'two\\nlines'",
    'north pin 1 None',
    'south clip 7 None',
    `north nut x 'a "b"'`,
    'south hook y None',
  ]);
  t.regex((await place.run(['verify', 'stock'])).stdout, /PROVED/);
});

test.serial(
  'new-files continues after a stopped run, whether or not that run counted blank rows',
  async (t) => {
    const place = new Place(t);
    const rows = range(0, 400).map(String);
    place.write('parts/a.csv', `part\n${rows.join('\n\n')}\n`);
    place.write(
      'part.py',
      'import rainstorm\nrows = rainstorm.csv()\nrows.transform(lambda row: row.part)\nrows.run()\n',
    );
    const job = (run: string, rate: number): string[] =>
      place.job({
        name: 'parts',
        sources: [{ file: 'parts', format: 'csv', header: true, rate }],
        stages: [{ name: 'part', type: 'transform', run }],
        sink: { file: 'out.txt', format: 'value', again: 'new-files' },
      });
    for (const run of ['identity', 'part.py']) {
      const before = run === 'identity' ? 0 : place.lines().length;
      const release = holdSources(t, 20);
      const running = place.start(job(run, 40));
      await place.untilLines(before + 4);
      await place.done(t, ['stop', 'parts']);
      await place.soon(running);
      release();
    }
    await place.done(t, job('identity', 0));
    t.deepEqual(
      place.lines().map((line) => line.replace(/\D/g, '')),
      rows,
    );
  },
);
