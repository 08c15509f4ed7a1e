/** A long run of puts is loaded as one text. It must store what the route of single rows stores. */
import test from 'ava';
import { SqliteThread } from '../../../src/connectors/external/sqlite-thread.ts';
import { loadedRows } from '../../../src/connectors/sqlite/loaded-rows.ts';
import { affinityOf, sqliteValue } from '../../../src/connectors/sqlite/sqlite-value.ts';
import { RowReader } from '../../../src/connectors/types/row.ts';
import { present } from '../../../src/core/index.ts';
import { blockOf } from '../result-blocks.ts';

const VALUES =
  String.raw`null true false 0 -0 -0.0 1 2.0 1.50 1e2 0.10000000000000001 0.30000000000000004 9007199254740993
  -99999999999999999 9223372036854775808 "NaN" "Infinity" "1" "1.50" "007" "" "größe" "\\N" "\t\n\r\b\"\\" "\ud83d\ude00" "\udc80"
  "\u0000" "\ufeffa" "NaT" "2026-01-31" "2026-01-31T10:00:00.123456789" "2026-01-31T10:00:00+05:30" "AAE="
  "AAF=" "AAE" "\\x" "\\x0aff" "\\x0AFF" "\\x0"
  "123e4567-e89b-12d3-a456-426614174000" "10:00:00.5" "P1DT2.5S" {"a":"\\\n"} []`.split(/\s+/);
const TYPES =
  'boolean int64 double decimal(9,2) string date time interval timestamp timestamptz uuid json binary binary(hex)';
const DECLARED = ['', 'TEXT', 'INTEGER', 'REAL', 'BLOB'];

test('each value that is loaded is bound as a single row would bind it', async (t) => {
  const thread = new SqliteThread(':memory:');
  t.teardown(() => thread.close());
  await thread.run('CREATE TABLE stored (route, label, v)');
  const block = blockOf(VALUES.map((value) => Buffer.from(`{"v":${value}}`)));
  const reader = new RowReader({ columns: [] });
  for (const type of [...TYPES.split(' '), null]) {
    const reported = type === null ? '' : JSON.stringify({ v: type });
    const typings = new Map([['v', reader.typingOf('v', reported)]]);
    const rowAt = (index: number) => reader.read(block.at(index), reported);
    for (const [from, declared] of VALUES.flatMap((_, i) =>
      DECLARED.map((it) => [i, it] as const),
    )) {
      const column = { name: 'v', type: declared, affinity: affinityOf(declared) };
      const columns = [{ ...column, isKey: false, awaitsText: false }];
      const puts = { block, from, to: from + 1, typings, rowAt };
      const rows = await loadedRows(puts, columns, undefined);
      if (rows.count === 0) continue;
      const insert = (route: string) =>
        `INSERT INTO stored VALUES ('${route}', '${VALUES[from]} ${type} ${declared}', ?)`;
      await thread.run(insert('load'), rows);
      await thread.run(insert('row'), [[sqliteValue(present(rowAt(from).get('v'), 'v'), column)]]);
    }
  }
  const stored = (route: string) =>
    thread.run(`SELECT label, quote(v) AS v FROM stored WHERE route = '${route}' ORDER BY rowid`);
  const loaded = await stored('load');
  t.deepEqual(loaded, await stored('row'));
  t.true(loaded.filter(({ v }) => v !== 'NULL').length > 200);
  for (const hex of ['', '0001', '0AFF']) t.true(loaded.some(({ v }) => v === `X'${hex}'`));
});
