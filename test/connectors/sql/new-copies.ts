/** Cases for PostgreSQL and SQLite: a sink changes only the rows that differ, and no other table. */
import { LOADED_ROWS_MIN } from '../../../src/connectors/sql/batch-writer.ts';
import { NO_FIELD } from '../../../src/job/index.ts';
import type { Case, Database } from './table-sink.ts';

export type Dialect = 'PostgreSQL' | 'SQLite';

const MIRROR = { keep: 'last', keyBy: ['id'], apply: true } as const;
const QUERY = { keep: 'last', ofQuery: true, isMaintained: true } as const;
const TRUNCATION = '\\X';
const put = (row: object): string => `\t${JSON.stringify(row)}`;

/** Returns a function that takes what the table's triggers have seen. */
async function audit(db: Database, dialect: Dialect, table: string) {
  const log = `${table}_audit`;
  await db.sql(`CREATE TABLE ${log} (event text)`);
  for (const event of ['insert', 'update', 'delete']) {
    const note = `INSERT INTO ${log} VALUES ('${event} ' || ${event === 'insert' ? 'new' : 'old'}.id);`;
    const name = `${table}_${event}`;
    const trigger = `CREATE TRIGGER ${name} AFTER ${event} ON ${table} FOR EACH ROW`;
    await db.sql(
      dialect === 'SQLite'
        ? `${trigger} BEGIN ${note} END`
        : `CREATE FUNCTION ${name}() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN ${note.replaceAll("'", "''")} RETURN NULL; END';
           ${trigger} EXECUTE FUNCTION ${name}()`,
    );
  }
  return async (): Promise<string[]> => {
    const events = await db.sql(`SELECT event FROM ${log} ORDER BY 1`);
    await db.sql(`DELETE FROM ${log}`);
    return events;
  };
}

export function newCopyCases(dialect: Dialect): Record<string, Case> {
  const serial = `${dialect === 'SQLite' ? 'integer' : 'serial'} PRIMARY KEY`;
  const counted = dialect === 'SQLite' ? `${serial} AUTOINCREMENT` : serial;
  return {
    async 'a new copy changes only the rows that differ, row by row and as a load'(t, db) {
      for (const count of [5, 2 * LOADED_ROWS_MIN]) {
        for (const action of [null, 'CASCADE', 'SET NULL']) {
          const table = `copied_${count}_${action?.length ?? 0}`;
          const rows = Array.from({ length: count }, (_, i) => {
            return { id: i + 1, name: 'tea', price: 1.5, note: null };
          });
          await db.sql(`CREATE TABLE ${table} (id integer PRIMARY KEY, name text, price numeric(9,2), note text);
            CREATE TABLE ${table}_notes (id integer ${action ? `REFERENCES ${table} ON DELETE ${action}` : ''})`);
          const writer = await (await db.submit(table, MIRROR))();
          await writer.apply(...rows.map(put));
          await db.sql(`INSERT INTO ${table}_notes VALUES (2), (3), (4)`);
          const events = await audit(db, dialect, table);
          const changed = [
            { ...rows[1], name: 'TEA' },
            { ...rows[2], note: '' },
          ];
          const copy = [...changed, ...rows.slice(3), { ...rows[0], id: 999 }];
          await writer.apply(TRUNCATION, ...copy.map(put));
          t.deepEqual(await events(), ['delete 1', 'insert 999', 'update 2', 'update 3'], table);
          t.deepEqual(await db.sql(`SELECT * FROM ${table}_notes ORDER BY 1`), ['2', '3', '4']);
          t.deepEqual(
            await db.sql(`SELECT id, name, note FROM ${table} ORDER BY 1`),
            copy.map(({ id, name, note }) => `${id}|${name}|${note ?? 'NULL'}`),
          );
        }
      }
    },

    async "a new copy keeps the user's columns, and resets the fields that a row has lost"(t, db) {
      await db.sql(`CREATE TABLE sparse (n ${counted}, id integer UNIQUE, a text, b text DEFAULT 'none', own text);
        INSERT INTO sparse (id, a, b, own) VALUES (1, 'old', 'old', 'mine'), (2, 'old', 'old', 'mine')`);
      const writer = await (await db.submit('sparse', MIRROR))();
      await writer.apply(
        TRUNCATION,
        put({ id: 1 }),
        put({ id: 2, a: 'a', b: 'b' }),
        put({ id: 2 }),
      );
      await writer.apply(put({ id: 3 }));
      const rows = await db.sql('SELECT * FROM sparse ORDER BY 1');
      t.deepEqual(rows, ['1|1|NULL|none|mine', '2|2|a|b|mine', '3|3|NULL|none|NULL']);
    },

    async 'a row of a new copy loses a field that only later rows have'(t, db) {
      for (const count of [1, 2 * LOADED_ROWS_MIN]) {
        const table = `late_${count}`;
        await db.sql(`CREATE TABLE ${table} (id integer PRIMARY KEY, a text, b text DEFAULT 'none');
          INSERT INTO ${table} VALUES (0, 'old', 'old')`);
        const writer = await (await db.submit(table, MIRROR))();
        const later = Array.from({ length: count }, (_, i) => put({ id: i + 1, a: 'a', b: 'b' }));
        // The deletion keeps the rows from sharing a statement.
        await writer.apply(TRUNCATION, put({ id: 0 }), `\\D${put({ id: -1 })}`, ...later);
        t.deepEqual(await db.sql(`SELECT * FROM ${table} WHERE id < 2 ORDER BY 1`), [
          '0|NULL|none',
          '1|a|b',
        ]);
      }
    },

    async 'a new copy resets a column that only an earlier attempt has written'(t, db) {
      await db.sql('CREATE TABLE lost (id integer PRIMARY KEY, a text, own text)');
      const open = await db.submit('lost', MIRROR);
      await (await open()).apply(put({ id: 1, a: 'old' }));
      await db.sql("UPDATE lost SET own = 'mine'");
      const writer = await open(2);
      await writer.apply(TRUNCATION, put({ id: 1 }));
      t.deepEqual(await db.sql('SELECT * FROM lost'), ['1|NULL|mine']);
      await db.sql("UPDATE lost SET a = 'mine now'");
      await writer.apply(TRUNCATION, put({ id: 1 }));
      t.deepEqual(await db.sql('SELECT * FROM lost'), ['1|mine now|mine']);
    },

    async 'a new job asks what to do with a column that only jobs of its name have written'(t, db) {
      await db.sql(
        'CREATE TABLE heir (id integer PRIMARY KEY, a text, b text, other text, own text)',
      );
      const upserts = { keep: 'last', keyBy: ['id'] } as const;
      for (const [jobName, spec, field] of [
        ['old', MIRROR, 'a'],
        ['new', upserts, 'b'],
        ['rival', upserts, 'other'],
      ] as const) {
        const writer = await (await db.submit('heir', spec, jobName))();
        await writer.apply(put({ id: 1, [field]: jobName }));
      }
      await db.sql("UPDATE heir SET own = 'mine'");
      const restart = async (...rows: object[]) => {
        const writer = await (await db.submit('heir', MIRROR, 'new'))();
        await writer.apply(TRUNCATION, ...rows.map(put));
        return db.sql('SELECT * FROM heir WHERE id = 1');
      };
      t.deepEqual(await restart({ id: 1 }, { id: 2, b: null }), ['1|old|NULL|rival|mine']);
      t.deepEqual(await restart({ id: 1 }), ['1|old|NULL|rival|mine'], 'it has no value to lose');
      await restart({ id: 1, b: 'new' });
      await db.sql("UPDATE heir SET b = 'mine'");
      const { message } = await t.throwsAsync(restart({ id: 1 }), { message: /the column 'b'/ });
      await db.sql(message.slice(message.indexOf('DELETE')));
      t.deepEqual(await restart({ id: 1 }), ['1|old|mine|rival|mine']);
    },

    async 'a job that finds the table empty inherits no column'(t, db) {
      await db.sql('CREATE TABLE renewed (id integer PRIMARY KEY, a text)');
      await (await (await db.submit('renewed', MIRROR))()).apply(put({ id: 1, a: 'old' }));
      await db.sql('DELETE FROM renewed');
      const writer = await (await db.submit('renewed', MIRROR))();
      await writer.apply(put({ id: 1 }));
      await db.sql("UPDATE renewed SET a = 'mine'");
      await writer.apply(TRUNCATION, put({ id: 1 }));
      t.deepEqual(await db.sql('SELECT * FROM renewed'), ['1|mine']);
    },

    async 'a load that replaces the rows of a parent table leaves no old value'(t, db) {
      await db.sql(`CREATE TABLE reloaded (id integer PRIMARY KEY, discount integer);
        CREATE TABLE reloaded_notes (id integer REFERENCES reloaded ON DELETE CASCADE);
        INSERT INTO reloaded VALUES (1, 5); INSERT INTO reloaded_notes VALUES (1)`);
      const writer = await (await db.submit('reloaded', { keep: 'last', keyBy: ['id'] }))();
      await writer.apply(TRUNCATION, put({ id: 1 }));
      t.deepEqual(await db.sql('SELECT * FROM reloaded JOIN reloaded_notes USING (id)'), [
        '1|NULL',
      ]);
    },

    async 'a new copy may respell a key, and give unique values to other rows'(t, db) {
      const type = dialect === 'SQLite' ? 'text COLLATE NOCASE' : 'numeric';
      const [old, respelled] = dialect === 'SQLite' ? ['a', 'A'] : ['1.0', '1.00'];
      await db.sql(`CREATE TABLE respelled (id ${type} PRIMARY KEY, place integer NOT NULL UNIQUE);
        INSERT INTO respelled VALUES ('${old}', 1), ('2', 2)`);
      const writer = await (await db.submit('respelled', MIRROR))();
      for (const [first, second] of [
        [1, 2],
        [2, 1],
      ]) {
        await writer.apply(
          TRUNCATION,
          put({ id: respelled, place: first }),
          put({ id: '2', place: second }),
        );
        const rows = await db.sql('SELECT * FROM respelled');
        t.deepEqual(rows.sort(), [`${respelled}|${first}`, `2|${second}`].sort());
      }
    },

    async 'an update takes no id, also that of a null key or of a single row'(t, db) {
      await db.sql(`CREATE TABLE shop_totals (id ${counted}, shop integer UNIQUE, n integer);
        CREATE TABLE one_total (id ${counted}, n integer)`);
      const shops = await (await db.submit('shop_totals', { ...QUERY, keyBy: ['shop'] }))();
      const single = await (await db.submit('one_total', { ...QUERY, keyBy: [NO_FIELD] }))();
      for (const n of [1, 2]) {
        await shops.apply(put({ shop: 1, n }), put({ shop: null, n }));
        await single.apply(put({ n }));
      }
      const events = await audit(db, dialect, 'shop_totals');
      await shops.apply(TRUNCATION, put({ shop: null, n: 2 }), put({ shop: 2, n: 2 }));
      t.deepEqual(await db.sql('SELECT * FROM shop_totals ORDER BY 1'), ['2|NULL|2', '3|2|2']);
      await shops.apply(TRUNCATION, put({ shop: 2, n: 2 }));
      t.deepEqual(await events(), ['delete 1', 'delete 2', 'insert 3']);
      t.deepEqual(await db.sql('SELECT * FROM one_total'), ['1|2']);
    },
  };
}
