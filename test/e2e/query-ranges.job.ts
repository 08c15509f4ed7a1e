/** A query's process reads ranges of a local file. A compressed copy reaches it as bytes, and must give the same. */
import { gzipSync } from 'node:zlib';
import test, { type ExecutionContext } from 'ava';
import { oneLine } from '../helpers/one-line.ts';
import { Place } from './helpers/place.ts';
import {
  BAD_IDS,
  bytesInRanges,
  CSV_HEADER,
  csvLines,
  expectedTotals,
  jsonLines,
  rangeJob,
  rowOf,
} from './helpers/range-job.ts';

type Files = Readonly<Record<string, string>>;

/** All that the user sees of a run. Compressed files keep their names. */
async function outcome(t: ExecutionContext, file: string, files: Files, isCompressed: boolean) {
  const place = new Place(t);
  for (const [name, text] of Object.entries(files))
    place.write(name, isCompressed ? gzipSync(text, { level: 1 }) : text);
  const { code, stderr } = await place.run(rangeJob(place, { file }));
  t.is(bytesInRanges(place) > 0, !isCompressed, stderr);
  const letters = await place.list<Record<string, unknown>[]>('dlq', 'show', 'totals');
  return {
    code,
    counts: stderr.match(/^ +records .*/gm),
    results: place.lines('out.jsonl'),
    letters: letters.map(({ id, value, reason }) => ({ id, value, reason })),
  };
}

async function compareRoutes(t: ExecutionContext, file: string, files: Files, malformed: number) {
  const ranges = await outcome(t, file, files, false);
  t.deepEqual(ranges, await outcome(t, file, files, true));
  t.deepEqual(ranges.results, expectedTotals());
  t.is(ranges.letters.length, BAD_IDS.length + malformed);
}

test.serial('a CSV file with bad, blank and multi-line rows gives the same by both', async (t) => {
  const lines = csvLines();
  lines[120_000] = lines[120_000].replace(/p+/, '"two\nlines"');
  lines[40_000] += `\n,,,,\n${CSV_HEADER}`;
  lines[50_000] += '1,s1,1,1,p,too many\n';
  await compareRoutes(t, 'in.csv', { 'in.csv': CSV_HEADER + lines.join('') }, 1);
});

test.serial('a folder of JSON Lines with bad and blank lines gives the same by both', async (t) => {
  const lines = jsonLines();
  lines[40_000] += '\n{"id": 1, "shop\n';
  const files = {
    'in/a.jsonl': lines.slice(0, 140_000).join(''),
    'in/b.jsonl': lines.slice(140_000).join(''),
  };
  await compareRoutes(t, 'in', files, 1);
});

test.serial('the row groups of a Parquet file are ranges too, with their bad rows', async (t) => {
  const place = new Place(t);
  place.write('rows.csv', CSV_HEADER + csvLines().join(''));
  await place.run(['sql', "FROM 'rows.csv'", '--types', 'note=VARCHAR', '--to', 'in.parquet']);
  const { stderr } = await place.run(rangeJob(place, { file: 'in.parquet' }));
  t.true(bytesInRanges(place) > 0, stderr);
  t.deepEqual(place.lines('out.jsonl'), expectedTotals());
  const letters = await place.list<{ id: string; value: string }[]>('dlq', 'show', 'totals');
  t.deepEqual(
    letters.map(({ id, value }) => [id.split(':').at(-1), JSON.parse(value)]),
    BAD_IDS.map((id) => [String(id), rowOf(id)]),
  );
});

test.serial('a range that has changed since the source counted it fails the job', async (t) => {
  const place = new Place(t);
  place.write('in.csv', CSV_HEADER + csvLines().join(''));
  const beforeRead = "os.pwrite(os.open(f'{HERE}/in.csv', os.O_WRONLY), b'9', offset)";
  const { code, stderr } = await place.run(rangeJob(place, { file: 'in.csv', beforeRead }));
  t.is(code, 1, stderr);
  t.regex(oneLine(stderr), /in\.csv changed while the job was reading it: it was modified/);
});
