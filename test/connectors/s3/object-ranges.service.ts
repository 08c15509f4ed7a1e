/** Objects in a real S3 server that the readers of a source fetch themselves. `../file-ranges.test.ts` has the formats. */
import { FileRangeReader } from '../../../src/connectors/text/file-ranges.ts';
import { LoneNode } from '../../cli/lone-node.ts';
import { Place, range } from '../../e2e/helpers/place.ts';
import { testUnless } from '../../helpers/skip.ts';
import { patched } from '../../sim/patched.ts';
import { S3Server, s3Missing } from './server.ts';

const NUMBERING = `import rainstorm
rows = rainstorm.csv()

@rows.transform
def parse(row):
    return {'id': int(row.id), 'note': row.note}

@rows.process(key='note')
def number(row, count=0):
    yield {**row, 'n': count + 1}
    return count + 1

rows.run()
`;

/** Rows so long that four make a range. Some have a line break in quotes, and one has no number. */
function longRows(from: number, note = 'plain'): string {
  const rows = range(from, from + 100).map((id) => {
    const fields = [id % 100 === 77 ? 'bad' : id, id % 9 === 0 ? '"two\n1,lines"' : note];
    return `${fields},${'x'.repeat(17_000)}\n`;
  });
  return `id,note,padding\n${rows.join('')}`;
}

testUnless(s3Missing, 'several readers fetch their own parts of the listed objects', async (t) => {
  const [s3, place] = [new S3Server(), new Place(t)];
  t.teardown(() => s3.remove());
  await s3.start();
  await s3.put({ 'shared/a.csv': longRows(0), 'shared/b.csv': longRows(100) });
  place.write('alone.py', NUMBERING);
  await place.doneWithLetters(t, ['run', 'alone.py', s3.url('shared/'), '--to', 'out.txt']);
  const expected = place.lines().map((line) => JSON.parse(line));
  const placesIn = (letters: string): string[] => letters.match(/record \d+ of \S+/g) ?? [];
  const letters = placesIn((await place.run(['dlq', 'ls', 'alone'])).stdout);
  t.is(letters.length, 2);

  const fetched: object[] = [];
  let beforeRead: () => Promise<void> = async () => undefined;
  const watching = (read: FileRangeReader['read']): FileRangeReader['read'] =>
    async function (this: FileRangeReader, wanted) {
      await beforeRead();
      const found = await read.call(this, wanted);
      fetched.push(found.range);
      return found;
    };
  t.teardown(patched(FileRangeReader, 'read', watching));
  const node = new LoneNode(t);
  await node.start();
  const run = (name: string): Promise<string> => {
    node.write(`${name}.py`, NUMBERING);
    return node.ask(`run --tasks 2 ${name}.py ${s3.url('shared/')} -o ${name}.jsonl`, 4);
  };
  await run('several');
  const byId = (a: { id: number }, b: { id: number }): number => a.id - b.id;
  const rows = await node.rows<{ id: number }>('several.jsonl', expected.length);
  t.deepEqual(rows.sort(byId), expected.sort(byId));
  t.deepEqual(placesIn(await node.ask('dlq ls several')).sort(), letters.sort());
  t.true(fetched.splice(0).length >= 2);

  let replaced: Promise<void> | undefined;
  beforeRead = () => (replaced ??= s3.put({ 'shared/a.csv': longRows(0, 'other') }));
  await t.throwsAsync(run('replaced'), { message: /a\.csv.*it was replaced/s });
  t.deepEqual(fetched, []);
});
