/** Views in a database with the locale en_US.UTF-8, which most installations have. */
import { execFileSync } from 'node:child_process';
import { chmodSync, existsSync } from 'node:fs';
import { join } from 'node:path';
import { Place } from '../../e2e/helpers/place.ts';
import { until } from '../../helpers/poll.ts';
import { testUnless } from '../../helpers/skip.ts';
import { tmpDir } from '../../helpers/tmp-dir.ts';
import { followedRun } from './followed-run.ts';
import { PASSWORD, PostgresServer, postgresMissing } from './server.ts';
import { sqlOnce } from './sessions.ts';

const missing = existsSync('/usr/share/i18n/locales/en_US')
  ? postgresMissing
  : 'the locale sources are not installed; run apt-get install locales';

const TABLES = `CREATE TABLE people (id serial PRIMARY KEY, name text);
  INSERT INTO people (name) VALUES ('ann'), ('Bob'), ('Émile'), ('Straße'), ('ΟΔΟΣ'), ('İpek'), (NULL);
  CREATE VIEW earliest AS SELECT min(name) AS name FROM people;
  CREATE VIEW labels AS SELECT id, lower(name), upper(name), name ILIKE 'é%' AS matches,
    name COLLATE "C" < 'a' AS precedes, to_char(id * 1000.5, '9G999D99') AS amount FROM people`;

testUnless(
  missing,
  'a view has the case and numbers of en_US, whose order the engine refuses',
  async (t) => {
    // The locale is compiled for this server alone, so the machine need not have it.
    const locales = tmpDir(t);
    chmodSync(locales, 0o755);
    execFileSync('localedef', ['-i', 'en_US', '-f', 'UTF-8', join(locales, 'en_US.UTF-8')]);
    const server = new PostgresServer({ LOCPATH: locales });
    t.teardown(() => server.remove());
    await server.start();
    await server.sql("CREATE DATABASE english TEMPLATE template0 LOCALE 'en_US.UTF-8'");
    await server.sql("ALTER DATABASE english SET lc_numeric = 'en_US.UTF-8'");
    const sql = (text: string) =>
      sqlOnce({ port: server.port, user: 'test', password: PASSWORD, database: 'english' }, text);
    await sql(`${TABLES}; CREATE TABLE live (LIKE labels, PRIMARY KEY (id))`);
    t.deepEqual(await sql('TABLE earliest'), ['ann']);

    const place = new Place(t);
    const secret = `password.file=${place.write('password', PASSWORD)}`;
    const url = (name: string) =>
      `postgres://test@127.0.0.1:${server.port}/english/${name}?${secret}`;
    const follow = (view: string) =>
      followedRun(t, place, [
        'sql',
        `FROM '${url(view)}'`,
        '--follow',
        '--refresh',
        'engine',
        '--to',
        url('live'),
      ]);
    const { stderr } = await follow('earliest').ended;
    t.regex(stderr.replace(/\s+/g, ' '), /the order of text in the collation en_US\.UTF-8/);

    follow('labels');
    await until(async () => (await sql('TABLE live')).length > 0, { what: 'the rows of the view' });
    t.deepEqual(await sql('TABLE live ORDER BY id'), await sql('TABLE labels ORDER BY id'));
  },
);
