/** Random values of every type, from Python, Parquet and PostgreSQL to every typed sink. TYPES_SEED picks others. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { Place, same } from '../../e2e/helpers/place.ts';
import { testUnless } from '../../helpers/skip.ts';
import { runTool, toolsMissing } from '../parquet/tools.ts';
import { PASSWORD, PostgresServer, postgresMissing } from '../postgres/server.ts';

const SEED = process.env.TYPES_SEED ?? '1';
const missing = toolsMissing ?? postgresMissing;
const server = new PostgresServer();
process.env.PGPASSWORD = PASSWORD;

test.before(() => (missing === null ? server.start() : undefined));
test.after.always(() => server.remove());

type Types = Record<string, string>;

const oracle = <T>(command: string, ...args: readonly string[]): Promise<T> =>
  runTool(join(import.meta.dirname, 'oracle.py'), command, SEED, ...args);

/** Checks the values, and returns the column types of each target. */
async function compare(t: ExecutionContext, ...targets: readonly string[]): Promise<Types[]> {
  const reports = await oracle<{ types: Types; differences: string[] }[]>('compare', ...targets);
  for (const [i, { differences }] of reports.entries()) t.deepEqual(differences, [], targets[i]);
  return reports.map(({ types }) => types);
}

const POSTGRES: Types = {
  ...{ id: 'integer', flag: 'boolean', whole: 'bigint', ratio: 'double precision', note: 'text' },
  ...{
    price: 'numeric(9,2)',
    wide: 'numeric(38,10)',
    day: 'date',
    clock: 'time without time zone',
  },
  ...{
    local: 'timestamp without time zone',
    instant: 'timestamp with time zone',
    wait: 'interval',
  },
  ...{
    token: 'uuid',
    blob: 'bytea',
    days: 'date[]',
    blobs: 'bytea[]',
    grid: 'jsonb',
    item: 'jsonb',
  },
};

testUnless(missing, 'Python values reach each sink as its own types', async (t) => {
  const place = new Place(t);
  place.write('random_rows.py', readFileSync(join(import.meta.dirname, 'random_rows.py')));
  place.write('ids.txt', Array.from({ length: 300 }, (_, id) => `${id}\n`).join(''));
  place.write(
    'make.py',
    `import rainstorm
from random_rows import row_of
rows = rainstorm.lines('ids.txt')
@rows.transform
def make(line): return row_of(${SEED}, int(line))
rows.to('out.parquet')
rows.to('${server.url('made')}')
rows.to('sqlite:out.db/copied')
rainstorm.run()
`,
  );
  await place.done(t, ['run', 'make.py', '--strict']);
  const targets = [place.path('out.parquet'), server.directUrl('made'), place.path('out.db')];
  const [parquet, postgres, sqlite] = await compare(t, ...targets);
  t.deepEqual(parquet, {
    ...{ id: 'int64', flag: 'bool', whole: 'int64', ratio: 'double', note: 'string' },
    ...{ price: 'decimal128(38, 2)', wide: 'decimal128(38, 10)', day: 'date32[day]' },
    ...{ clock: 'time64[us]', local: 'timestamp[us]', instant: 'timestamp[us, tz=UTC]' },
    ...{ wait: 'duration[us]', token: 'extension<arrow.uuid>', blob: 'binary' },
    ...{ days: 'list<element: date32[day]>', blobs: 'list<element: binary>' },
    grid: 'list<element: list<element: double>>',
    item: 'struct<name: string, sent: timestamp[us], cost: decimal128(38, 1)>',
  });
  const numbers = ['id', 'whole', 'ratio', 'price', 'wide'].map((name) => [name, 'numeric']);
  t.deepEqual(postgres, { ...POSTGRES, ...Object.fromEntries(numbers) });
  t.like(sqlite, { blob: 'BLOB', whole: '' });
});

testUnless(missing, 'a copy keeps the types of Parquet and of PostgreSQL', async (t) => {
  const place = new Place(t);
  const copy = (source: string, ...files: string[]): Promise<unknown> => {
    const sinks = files.map((file, i) => ({
      name: `s${i}`,
      file,
      format: file.endsWith('.parquet') ? 'parquet' : 'value',
    }));
    return place.done(t, [
      ...place.job({ sources: [source], stages: [same], sinks }),
      '--strict',
      '--restart',
    ]);
  };
  await oracle('write', place.path('in.parquet'));
  await copy('in.parquet', 'out.parquet', server.url('loaded'));
  await copy(server.url('loaded'), 'back.parquet', server.url('again'));
  place.write(
    'typed.py',
    'import rainstorm\nrows = rainstorm.jsonl(typed=True)\nrows.transform(lambda row: {**row})\nrows.run()\n',
  );
  await place.done(t, ['run', 'typed.py', 'in.parquet', '--to', 'typed.parquet', '--strict']);
  const files = ['in.parquet', 'out.parquet', 'typed.parquet', 'back.parquet'].map((name) =>
    place.path(name),
  );
  const tables = ['loaded', 'again'].map((name) => server.directUrl(name));
  const [input, output, typed, back, loaded, again] = await compare(t, ...files, ...tables);
  t.deepEqual(output, input);
  t.deepEqual(typed, input);
  t.deepEqual(back, { ...input, grid: 'extension<arrow.json>', item: 'extension<arrow.json>' });
  t.deepEqual(loaded, POSTGRES);
  t.deepEqual(again, POSTGRES);
});
