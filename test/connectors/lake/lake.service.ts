/** The Iceberg and Delta sinks with their real clients: on local tables, and on an S3 server with a REST catalog. */
import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { createInterface } from 'node:readline';
import { text } from 'node:stream/consumers';
import test, { type ExecutionContext } from 'ava';
import { readPage } from '../../../src/manual/index.ts';
import { Place } from '../../e2e/helpers/place.ts';
import { oneLine } from '../../helpers/one-line.ts';
import { projectRoot, rainstorm, rainstormCommand } from '../../helpers/processes.ts';
import { testUnless } from '../../helpers/skip.ts';
import { scaled } from '../../helpers/soak.ts';
import { checkPage } from '../../manual/check-page.ts';
import { S3Server, s3Missing } from '../s3/server.ts';

const SERIAL = { isSerial: true };
const installer = join(projectRoot, 'test/servers/table-formats.sh');
const missing =
  spawnSync(installer, ['check']).status === 0
    ? s3Missing
    : 'deltalake and pyiceberg are not installed; run test/servers/table-formats.sh install';
const bin = execFileSync(installer, ['bin']).toString().trim();
const clients = {
  PATH: [bin, process.env.PATH].join(delimiter),
  PYTHON: join(bin, 'python3'),
  AWS_EC2_METADATA_DISABLED: 'true',
};
const s3 = new S3Server();

test.before(() => (missing === null ? s3.start() : undefined));
test.after.always(() => s3.remove());

/** Runs Python tests of this folder. They print `stop` or `start` to have that done to the server. */
async function passes(t: ExecutionContext, ...args: string[]): Promise<void> {
  t.timeout(600_000);
  const env = {
    ...process.env,
    ...clients,
    PYTHONPATH: join(projectRoot, 'operators'),
    LAKE_S3: s3.endpoint,
    LAKE_CATALOG: s3.catalog,
    LAKE_SECRET_FILE: s3.secretFile,
    LAKE_COMMAND: JSON.stringify(rainstormCommand()),
    LAKE_PAIRS: String(scaled(150, 702)),
    LAKE_KILLS: String(scaled(2, 50)),
  };
  const options = { cwd: import.meta.dirname, env };
  const python = spawn(clients.PYTHON, ['-B', '-m', 'unittest', ...args], options);
  t.teardown(() => void python.kill());
  const report = text(python.stderr);
  for await (const line of createInterface(python.stdout)) {
    if (line !== 'stop' && line !== 'start') continue;
    await s3[line]();
    python.stdin.write('\n');
  }
  t.regex(await report, /^Ran [1-9]\d* tests? in .*\n\nOK$/m);
}

for (const subject of [
  'rules',
  'types',
  'columns',
  'formats',
  'others',
  'loads',
  'stores',
  'hosted',
]) {
  const module = `${subject}_test`;
  testUnless(missing, `the sinks pass ${module}.py`, (t) => passes(t, module), SERIAL);
}

// Each restart imports a client, and the rules cover the rest of the kit at less cost.
const contract = scaled(['-k', 'applies_changes', '-k', 'server_is_down'], []);
testUnless(
  missing,
  'the sinks pass the test kit',
  (t) => passes(t, 'contract_test', ...contract),
  SERIAL,
);

testUnless(missing, 'the examples print what the manual shows', (t) =>
  checkPage(t, readPage('lakes'), clients),
);

testUnless(missing, 'a query reads an upserted Iceberg table on S3', async (t) => {
  const place = new Place(t);
  const access = s3.url('').split('?')[1];
  const catalog = 'catalog=sqlite:///catalog.db&warehouse=s3://test/read';
  const sink = `iceberg://shop/stock?${catalog}&${access}&keep=last&keyBy=id&again=append`;
  for (const [name, rows] of Object.entries({ first: '1,10\n2,5\n', second: '2,20\n3,30\n' })) {
    place.write(`${name}.csv`, `id,in stock\n${rows}`);
    const words = ['sql', `FROM '${name}.csv'`, '-o', sink];
    const written = await rainstorm(t, words, { cwd: place.dir, env: clients });
    t.is(written.code, 0, written.stderr);
  }
  const query = `SELECT sum("in stock") AS units FROM '${s3.url('read/shop/stock/')}'`;
  t.regex(oneLine((await place.run(['sql', query])).stderr), /only the catalog.*--on-gap skip/);
  const { stdout, stderr } = await place.run(['sql', query, '--on-gap', 'skip']);
  t.is(stdout, '{"units":60}\n', stderr);
});

testUnless(missing, 'a query leaves out an Iceberg commit that its catalog lacks', async (t) => {
  const place = new Place(t);
  const append = async (name: string, units: number): Promise<void> => {
    place.write(name, `units\n${units}\n`);
    const words = [
      'sql',
      `FROM '${name}'`,
      '-o',
      'iceberg://shop/stock?warehouse=lake&again=append',
    ];
    const { code, stderr } = await rainstorm(t, words, { cwd: place.dir, env: clients });
    t.is(code, 0, stderr);
  };
  await append('first.csv', 10);
  const catalog = readFileSync(place.path('lake/catalog.db'));
  await append('second.csv', 5);
  writeFileSync(place.path('lake/catalog.db'), catalog);
  const { stdout, stderr } = await place.run(['sql', "FROM 'lake/shop/stock'"]);
  t.is(stdout, '{"units":10}\n', stderr);
});

const EVOLVED = `
import os, pyarrow as pa
from pyiceberg.catalog.sql import SqlCatalog
from pyiceberg.types import LongType
catalog = SqlCatalog('default', uri='sqlite:///catalog.db', warehouse=os.getcwd())
catalog.create_namespace('shop')
first = {'gone': [9], 'Order Total': [20], 'old': ['a'], 'again': [1], 'box': [{'x': 1, 'a-b': 2}]}
table = catalog.create_table('shop.orders', pa.table(first).schema)
table.append(pa.table(first))
changes = table.update_schema().rename_column('old', 'new')
changes.delete_column('gone').delete_column('again').delete_column('box.x').commit()
table.update_schema().add_column('again', LongType()).commit()
table.append(pa.table({'Order Total': [35], 'new': ['b'], 'box': [{'a-b': 3}], 'again': [7]}))
table.append(pa.table({'Order Total': [40], 'new': ['c']}))
`;

testUnless(missing, 'a query finds the columns of an Iceberg table by their ids', async (t) => {
  const place = new Place(t);
  execFileSync(clients.PYTHON, ['-c', EVOLVED], { cwd: place.dir });
  const { stdout, stderr } = await place.run(['sql', "FROM 'shop/orders' ORDER BY new"]);
  const rows = stdout.split('\n').filter(Boolean);
  const expected = [
    { 'Order Total': 20, new: 'a', box: { 'a-b': 2 }, again: null },
    { 'Order Total': 35, new: 'b', box: { 'a-b': 3 }, again: 7 },
    { 'Order Total': 40, new: 'c', box: null, again: null },
  ];
  t.deepEqual(
    rows.map((row) => JSON.parse(row)),
    expected,
    stderr,
  );
});

const EXTENDED = `
import pyarrow as pa
from deltalake import write_deltalake
for row in [{'n': [1]}] * 12 + [{'n': [2], 'late': [5]}] * 12:
    write_deltalake('orders', pa.table(row), mode='append', schema_mode='merge')
`;

testUnless(missing, 'a query reads null where a Delta file lacks a column', async (t) => {
  const place = new Place(t);
  execFileSync(clients.PYTHON, ['-c', EXTENDED], { cwd: place.dir });
  const { stdout, stderr } = await place.run(['sql', "SELECT sum(late) AS late FROM 'orders'"]);
  t.is(stdout, '{"late":60}\n', stderr);
});

testUnless(missing, 'a job partitions a new table by its URL or by COPY', async (t) => {
  const place = new Place(t);
  place.write('in.csv', 'id,country,year\n1,DE,2026\n');
  const query = `COPY (FROM 'in.csv') TO 'delta://copied' (partition_by (year)); FROM 'in.csv'`;
  const words = ['sql', query, '-o', 'delta://named?partitionBy=country,year'];
  const { code, stderr } = await rainstorm(t, words, { cwd: place.dir, env: clients });
  t.is(code, 0, stderr);
  t.true(existsSync(place.path('named/country=DE/year=2026')));
  t.true(existsSync(place.path('copied/year=2026')));
});
