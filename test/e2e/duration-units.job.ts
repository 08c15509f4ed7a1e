/** Two sources whose durations count different units. */
import test from 'ava';
import { storedParquet } from '../connectors/parquet/stored-parquet.ts';
import { Place } from './helpers/place.ts';

async function placeWith(t, options: string, step = ''): Promise<Place> {
  const place = new Place(t);
  place.write('s.parquet', await storedParquet({ d: 'duration(s)' }, [{ d: 90 }]));
  place.write('ms.parquet', await storedParquet({ d: 'duration(ms)' }, [{ d: 1500 }]));
  const [a, b] = ['s', 'ms'].map((unit) => `rainstorm.jsonl('${unit}.parquet'${options})`);
  place.write(
    'job.py',
    `import rainstorm\nrows = rainstorm.union(${a}, ${b})\n${step}\nrows.run()\n`,
  );
  return place;
}

const RUN = ['run', 'job.py', '--to', 'out.txt'];

test('a union that would write counts of two units is refused', async (t) => {
  const { code, stderr } = await (await placeWith(t, '')).run(RUN);
  t.is(code, 2);
  t.regex(stderr.replace(/\s+/g, ' '), /duration\(s\) in s.parquet, but duration\(ms\) in ms/);
});

test('typed sources agree on the unit, and a step is warned about counts', async (t) => {
  const typed = await placeWith(t, ', typed=True');
  await typed.done(t, RUN);
  t.deepEqual(
    typed.lines().map((line) => JSON.parse(line).d),
    [90, 1.5],
  );
  const stepped = await placeWith(t, '', 'rows.transform(lambda row: row)');
  t.regex((await stepped.done(t, RUN)).replace(/\s+/g, ' '), /the steps get counts of each unit/);
});

test('a query over durations gets no advice about steps', async (t) => {
  const place = await placeWith(t, '');
  t.notRegex(await place.done(t, ['sql', "FROM 's.parquet'", '--to', 'out.parquet']), /typed=True/);
});
