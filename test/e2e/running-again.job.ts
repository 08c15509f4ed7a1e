/** What a second command does to a table, in SQL and in Python. Each piece of advice in a refusal is followed. */
import { DatabaseSync } from 'node:sqlite';
import test, { type ExecutionContext } from 'ava';
import { oneLine } from '../helpers/one-line.ts';
import { scaled } from '../helpers/soak.ts';
import { Place } from './helpers/place.ts';

const TO = 'sqlite:shop.db/t';
const UPSERT = `${TO}?keep=last&keyBy=day`;

class Shop {
  readonly place: Place;
  readonly database: DatabaseSync;
  readonly #kind: string;

  constructor(t: ExecutionContext, kind: string) {
    this.place = new Place(t);
    this.#kind = kind;
    this.database = new DatabaseSync(this.place.path('shop.db'));
    t.teardown(() => this.database.close());
  }

  /** Runs `query` from the file `name`, and returns the exit code and the messages in one line. */
  async run(name: string, query: string, ...words: string[]) {
    const python = `import rainstorm\nrainstorm.sql(${JSON.stringify(query)}).run()\n`;
    const file = `${name}.${this.#kind}`;
    this.place.write(file, this.#kind === 'py' ? python : query);
    const { code, stderr } = await this.place.run(['run', file, '--quiet', '--to', ...words]);
    return `${code} ${oneLine(stderr)}`.replace(/\s+/g, ' ');
  }

  export(...days: string[]) {
    this.place.write('export.csv', `day,n\n${days.map((day) => `${day},1\n`).join('')}`);
  }

  days() {
    const rows = this.database.prepare('SELECT day FROM t ORDER BY day').all();
    return rows.map(({ day }) => day).join(' ');
  }
}

const LOAD = "FROM 'export.csv'";
const TOTALS = "SELECT day, sum(n) AS n FROM 'export.csv' GROUP BY 1";

// The rules do not depend on the kind of file, so only a soak runs each of them with both.
for (const kind of scaled(['py'], ['sql', 'py'])) {
  test.serial(`${kind}: a nightly upsert with --overwrite keeps the earlier days`, async (t) => {
    const shop = new Shop(t, kind);
    shop.database.exec(
      "CREATE TABLE t (day TEXT PRIMARY KEY, n INTEGER); INSERT INTO t VALUES ('a', 9)",
    );
    shop.export('b');
    t.regex(await shop.run('q', TOTALS, UPSERT, '--overwrite'), /^0 (?!.*warning)/);
    t.is(shop.days(), 'a b');
  });
}

for (const kind of scaled(['sql'], ['sql', 'py'])) {
  test.serial(`${kind}: a table with rows is loaded only as the user says`, async (t) => {
    const shop = new Shop(t, kind);
    const load = (name: string, ...words: string[]) =>
      shop.run('q', LOAD, ...words, '--name', name);
    shop.export('a');
    t.regex(await load('mon', TO), /^0 /);
    shop.export('b', 'c');
    t.regex(await load('tue', TO), /^2 .*already has rows.*again=append.*--replace-rows/);
    t.is(shop.days(), 'a');
    t.regex(await load('tue', `${TO}?again=append`), /^0 /);
    t.is(shop.days(), 'a b c');
    t.regex(await load('thu', TO, '--replace-rows'), /^0 /);
    t.is(shop.days(), 'b c');
  });

  test.serial(`${kind}: --replace-rows empties a table even without results`, async (t) => {
    const shop = new Shop(t, kind);
    shop.database.exec("CREATE TABLE t (day TEXT, n INTEGER); INSERT INTO t VALUES ('a', 9)");
    shop.export('b');
    t.regex(await shop.run('none', `${LOAD} WHERE n > 5`, TO, '--replace-rows'), /^0 /);
    t.is(shop.days(), '');
  });

  test.serial(`${kind}: --replace-rows is refused where it would do nothing`, async (t) => {
    const shop = new Shop(t, kind);
    shop.export('a');
    for (const sink of ['out.jsonl', `${TO}?again=append`])
      t.regex(await shop.run('q', LOAD, sink, '--replace-rows'), /^2 .*applies only to a table/);
  });
}

test.serial('a table keeps its rows if no result can replace them', async (t) => {
  const shop = new Shop(t, 'sql');
  shop.database.exec(
    "CREATE TABLE t (day TEXT CHECK (day < 'c'), n); INSERT INTO t VALUES ('a', 9)",
  );
  shop.export('c', 'd');
  t.regex(await shop.run('q', LOAD, TO, '--replace-rows'), /^1 .*rejected every result.*--restart/);
  t.is(shop.days(), 'a');
  const unreadable = `SELECT day::INTEGER AS day, n ${LOAD}`;
  t.regex(await shop.run('p', unreadable, TO, '--replace-rows'), /^1 .*nothing got through/);
  t.is(shop.days(), 'a');
  shop.export('b', 'd');
  t.regex(await shop.run('q', LOAD, TO, '--replace-rows', '--restart'), /^4 /);
  t.is(shop.days(), 'b');
});

test.serial('Python steps add to a table with rows only on request', async (t) => {
  const shop = new Shop(t, 'py');
  shop.database.exec("CREATE TABLE t (day TEXT, n INTEGER); INSERT INTO t VALUES ('a', 9)");
  shop.export('b');
  shop.place.write('copy.py', "import rainstorm\nrainstorm.csv('export.csv').run()\n");
  const refused = await shop.place.run(['run', 'copy.py', '-o', TO]);
  t.regex(`${refused.code} ${oneLine(refused.stderr)}`, /^2 .*already has rows.*empty the table/);
  t.is(shop.days(), 'a');
  await shop.place.done(t, ['run', 'copy.py', '-o', `${TO}?again=append`]);
  t.is(shop.days(), 'a b');
});
