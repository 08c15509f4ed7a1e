/** Queries that copy other programs' exports into tables and Parquet. */
import { DatabaseSync } from 'node:sqlite';
import test from 'ava';
import { oneLine } from '../helpers/one-line.ts';
import { Place } from './helpers/place.ts';

test.serial('where every field is quoted, "" is null unless the column forbids it', async (t) => {
  const place = new Place(t);
  const db = new DatabaseSync(place.write('shop.db', ''));
  t.teardown(() => db.close());
  const text = '"id","team","note"\r\n"1","red","a ""b"", c"\r\n"2","",""\r\n';
  const loads = {
    unsaid: { from: "'unsaid.csv'", last: { team: null, remark: '' } },
    strings: {
      from: "csv('strings.csv', allow_quoted_nulls := false)",
      last: { team: '', remark: '' },
    },
    nulls: { from: "csv('nulls.csv', allow_quoted_nulls := true)", last: { team: 'red' } },
    dump: { from: "'dump.csv'", last: { team: '', remark: '' } },
  };
  const statements = Object.entries(loads).map(([name, { from }]) => {
    place.write(`${name}.csv`, name === 'dump' ? text.replace('"red"', 'red') : text);
    db.exec(`CREATE TABLE ${name} (id INTEGER, team TEXT, remark TEXT NOT NULL)`);
    return `COPY (SELECT id, team, note AS Remark FROM ${from}) TO 'sqlite:shop.db/${name}';`;
  });
  place.write('load.sql', statements.join('\n'));
  const { stderr } = await place.run(['run', 'load.sql']);
  for (const [name, { last }] of Object.entries(loads))
    t.like(db.prepare(`SELECT * FROM ${name} ORDER BY id DESC`).get(), last, `${name}: ${stderr}`);
  t.notRegex(stderr, /warning/);
});

test.serial('a load fails if "" turns out to differ from null after the sample', async (t) => {
  const place = new Place(t);
  const db = new DatabaseSync(place.write('shop.db', ''));
  t.teardown(() => db.close());
  const filler = `"0","${'x'.repeat(1000)}"\n`.repeat(300);
  place.write('in.csv', `"id","note"\n"1",""\n${filler}"2",\n`);
  const load = (from: string) =>
    place.run(['sql', `FROM ${from}`, '-o', 'sqlite:shop.db/notes', '--replace-rows']);
  const failed = await load("'in.csv'");
  t.not(failed.code, 0);
  t.regex(oneLine(failed.stderr), /both with and without quotes.*:= true.*:= false/);
  const { code, stderr } = await load("csv('in.csv', allow_quoted_nulls := false)");
  t.is(code, 0, stderr);
  const rows = db.prepare('SELECT note FROM notes WHERE id > 0 ORDER BY id').all();
  t.deepEqual(
    rows.map(({ note }) => note),
    ['', null],
  );
});

test.serial('Parquet keeps partition dates, and numbers that are quoted later', async (t) => {
  const place = new Place(t);
  const first = '{"n":1,"phone":1}\n'.repeat(20_000);
  place.write('in/day=2026-01-31/a.jsonl', `${first}{"n":"5","phone":"+49"}\n`);
  await place.done(t, ['sql', "FROM 'in'", '--to', 'out.parquet']);
  const query = "SELECT n, phone, typeof(day) AS day FROM 'out.parquet' WHERE phone <> '1'";
  t.is((await place.run(['sql', query])).stdout, '{"n":5,"phone":"+49","day":"DATE"}\n');
});
