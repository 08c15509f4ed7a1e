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

test('typed sources agree on the unit, and no step gets counts of both', async (t) => {
  const typed = await placeWith(t, ', typed=True');
  await typed.done(t, RUN);
  t.deepEqual(
    typed.lines().map((line) => JSON.parse(line).d),
    [90, 1.5],
  );
  const stepped = await placeWith(t, '', 'rows.transform(lambda row: row)');
  const { code, stderr } = await stepped.run(RUN);
  t.is(code, 2);
  t.regex(stderr, /SOURCE_UNITS_DIFFER/);
});

test('a step may convert the counts of one source before the union', async (t) => {
  const place = await placeWith(t, '');
  place.write(
    'job.py',
    `import rainstorm
seconds = rainstorm.jsonl('s.parquet').transform(lambda row: {'d': 1000 * row['d']})
rainstorm.union(seconds, rainstorm.jsonl('ms.parquet')).transform(lambda row: row['d']).run()`,
  );
  t.notRegex(await place.done(t, RUN), /warning/);
  t.deepEqual(place.lines().toSorted(), ['1500', '90000']);
});

test('a query over durations gets no advice about steps', async (t) => {
  const place = await placeWith(t, '');
  t.notRegex(await place.done(t, ['sql', "FROM 's.parquet'", '--to', 'out.parquet']), /typed=True/);
});
