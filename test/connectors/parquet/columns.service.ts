/** Parquet files as columns, and as the values that Python jobs get from them. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { ParquetRows } from '../../../src/connectors/index.ts';
import {
  columnsAsJson,
  cutColumns,
  decodeColumns,
  encodeColumns,
} from '../../../src/tuples/columns.ts';
import { linesOf, Place, same } from '../../e2e/helpers/place.ts';
import { until } from '../../helpers/poll.ts';
import { testUnless } from '../../helpers/skip.ts';
import { runTool, runWithPandas, toolsMissing } from './tools.ts';

const ORACLE = join(import.meta.dirname, 'column_oracle.py');
const SEED = process.env.SEED ?? '1';
const ALL = { rows: 10_000, bytes: 2 ** 24 };

function open(
  path: string,
  columns?: readonly string[],
  reads: number[] = [],
): Promise<ParquetRows> {
  const file = readFileSync(path);
  const read = async (into: Uint8Array, at: number): Promise<number> => {
    reads.push(into.length);
    return file.copy(into, 0, at);
  };
  return ParquetRows.open({ name: path, size: file.length, read }, { columns });
}

async function textOf(rows: ParquetRows): Promise<string> {
  return Buffer.from(await rows.lines(ALL)).toString();
}

/** All rows, in batches of many sizes, each of which is cut in two. */
async function batchesOf(rows: ParquetRows): Promise<[count: number, data: Buffer][]> {
  const batches: [number, Buffer][] = [];
  for (let size = 1; rows.row < rows.total; size = (5 * size + 3) % 101 || 1) {
    const first = rows.row;
    const data = Buffer.concat(
      encodeColumns(await rows.columns({ rows: size, bytes: 300 * size })),
    );
    const ends = [...new Set([0, (rows.row - first) >> 1, rows.row - first])];
    for (const [i, end] of ends.slice(1).entries()) {
      batches.push([end - ends[i], Buffer.concat(cutColumns(data, ends[i], end))]);
    }
  }
  return batches;
}

testUnless(
  toolsMissing,
  'the columns of random files give the values of their JSON, and typed ones those of PyArrow',
  async (t) => {
    const place = new Place(t);
    for (const name of await runTool<string[]>(ORACLE, 'write', place.dir, SEED)) {
      const path = place.path(name);
      const [lines, rows] = [await textOf(await open(path)), await open(path)];
      const batches = await batchesOf(rows);
      t.is(
        batches.map(([count, data]) => columnsAsJson(decodeColumns(data), count)).join(''),
        lines,
      );
      const layout = { types: rows.types, zones: rows.zones };
      const encoded = batches.map(([count, data]) => [count, data.toString('base64')]);
      writeFileSync(`${path}.batches`, JSON.stringify({ lines, layout, batches: encoded }));

      const [reads, skipped] = [[] as number[], Math.floor(0.6 * rows.total)];
      const part = await open(path, ['id', 'category'], reads);
      await part.skipTo(skipped);
      const expected = linesOf(lines).map((line) => /"id":"[^"]*"/.exec(line)?.[0]);
      t.deepEqual((await textOf(part)).match(/(?<=^\{)"id":"[^"]*"/gm), expected.slice(skipped));
      t.true(reads.length <= 2 + 2 * 3, 'the footer, and two columns of at most three row groups');
    }
    t.deepEqual(await runTool(ORACLE, 'compare', place.dir), []);
  },
);

testUnless(
  toolsMissing,
  'a job reads the index, zones and durations of pandas, also in dead letters',
  async (t) => {
    const place = new Place(t);
    await runWithPandas(ORACLE, 'trips', place.path('trips.parquet'));
    const rows = await open(place.path('trips.parquet'));
    t.deepEqual(rows.types, {
      ...{ start: 'timestamptz', took: 'duration(us)', line: 'string', fare: 'decimal(4,2)' },
      ...{ stops: 'list<date>', ticket: 'binary', trip: 'int64' },
    });
    await rows.skipTo(2);
    t.is(
      await textOf(rows),
      '{"start":"2026-07-01T09:00:00+00:00","took":null,"line":"tram","fare":"12.45","stops":null,"ticket":null,"trip":1152921504606846972}\n',
    );

    const script = (seconds: string): string => `import rainstorm
trips = rainstorm.csv(typed=True, columns=['trip', 'start', 'took', 'fare'])
@trips.transform
def describe(trip):
    return f'{trip.trip % 100} {trip.start} {${seconds}} {trip.fare!r} {len(trip)}'
trips.run()
`;
    place.write('trips.py', script('trip.took.total_seconds()'));
    await place.run(['run', 'trips.py', 'trips.parquet', '--to', 'out.txt']);
    t.deepEqual(
      await place
        .list<{ value: string }[]>('dlq', 'show', 'trips')
        .then((all) => all.map(({ value }) => value)),
      [
        '{"trip":1152921504606846972,"start":"2026-07-01T09:00:00+00:00","took":null,"fare":"12.45"}',
      ],
    );
    place.write('trips.py', script('trip.took'));
    await place.done(t, ['dlq', 'retry', 'trips']);
    t.deepEqual(place.lines(), [
      "76 2026-07-01 07:00:00+01:00 540.0 Decimal('3.10') 4",
      "74 2026-07-01 08:00:00+01:00 1.5 Decimal('0.00') 4",
      "72 2026-07-01 10:00:00+01:00 None Decimal('12.45') 4",
    ]);

    place.write('trips.jsonl', '{"trip": 1}\n');
    const text = await place.run(['run', 'trips.py', 'trips.jsonl', '--name', 'text']);
    t.regex(text.stderr, /cannot read \S*trips.jsonl with typed=True: only Parquet/);
    place.write('typo.py', "import rainstorm\nrainstorm.jsonl(columns=['fair']).run()\n");
    t.regex(
      (await place.run(['run', 'typo.py', 'trips.parquet'])).stderr,
      /the column 'fair', which it does not have/,
    );
  },
);

testUnless(
  toolsMissing,
  'a typed job resumes inside a row group, and must read its source directly',
  async (t) => {
    const place = new Place(t);
    await runWithPandas(ORACLE, 'trips', place.path('trips.parquet'));
    place.write(
      'fares.py',
      `import os, time, rainstorm
trips = rainstorm.jsonl(typed=True)
@trips.transform
def fare(trip):
    while trip['fare'] > 10 and not os.path.exists(${JSON.stringify(place.path('resumed'))}):
        open(${JSON.stringify(place.path('waiting'))}, 'w').close()
        time.sleep(0.05)
    return repr(trip['fare'])
trips.run()
`,
    );
    const job = place.job({
      sources: [{ file: 'trips.parquet', rate: 2 }],
      stages: [{ name: 'fares', type: 'transform', run: 'fares.py' }],
      sink: { file: 'out.txt', format: 'value' },
    });
    const running = place.start(job);
    await until(() => place.files().includes('waiting'), { what: 'the last row' });
    running.interrupt();
    t.is((await running.ended).code, 130);
    place.write('resumed', '');
    t.regex(await place.done(t, job), /\) resumed/);
    const stages = [same, { name: 'later', type: 'transform', run: 'fares.py' }];
    const indirect = await place.run(
      place.job({ sources: ['trips.parquet'], stages, sink: 'later.txt' }, 'later.yaml'),
    );
    t.regex(indirect.stderr, /later reads the stage same with typed= or columns=/);
    t.deepEqual(place.lines(), ["Decimal('3.10')", "Decimal('0.00')", "Decimal('12.45')"]);
  },
);
