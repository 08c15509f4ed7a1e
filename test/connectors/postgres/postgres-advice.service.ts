/** A followed query fails on a change in its table, and the user does what the message advises. */
import test, { type ExecutionContext } from 'ava';
import { Place, type Running } from '../../e2e/helpers/place.ts';
import { untilRecords } from '../../fixtures/format-4/checks.ts';
import { oneLine } from '../../helpers/one-line.ts';
import { followedRun, serialTest } from './followed-run.ts';
import { PASSWORD, PostgresServer, postgresMissing } from './server.ts';

const server = new PostgresServer();

test.before(() => (postgresMissing === null ? server.start() : undefined));
test.after.always(() => server.remove());

/** Creates the table `name`, whose query writes to the table `NAME_out` with the options `sink`. */
async function jobOver(t: ExecutionContext, name: string, sink = '') {
  await server.sql(`CREATE TABLE ${name} (id int PRIMARY KEY, seat int);
    INSERT INTO ${name} VALUES (1, 10), (2, 20)`);
  const place = new Place(t);
  const secret = `password.file=${place.write('password', PASSWORD)}`;
  const url = (table: string): string => `'${server.directUrl(table)}?${secret}'`;
  const start = (query: string, ...flags: string[]): Running => {
    place.write(
      'q.sql',
      `COPY (${query.replace('@', url(name))}) TO ${url(`${name}_out`)} ${sink}`,
    );
    return followedRun(t, place, ['run', 'q.sql', '--follow', ...flags]);
  };
  const rows = async (): Promise<string[]> => {
    const [exists] = await server.sql(`SELECT to_regclass('${name}_out') IS NOT NULL`);
    return exists === 't' ? server.sql(`SELECT id, seat FROM ${name}_out`) : [];
  };
  const shows = (running: Running, ...expected: string[]): Promise<void> =>
    untilRecords(rows, expected, running.ended);
  const failsAfter = async (change: string): Promise<string> => {
    const running = start('SELECT id, seat FROM @');
    await shows(running, '1|10', '2|20');
    await server.sql(change);
    const { code, stderr } = await running.ended;
    t.is(code, 1);
    return oneLine(stderr).replace(/\s+/g, ' ');
  };
  return { start, shows, failsAfter };
}

const BY_SEAT = "(keep 'last', key (seat))";

serialTest('after a column is renamed, the corrected query needs no --restart', async (t) => {
  const job = await jobOver(t, 'renamed');
  const said = await job.failsAfter('ALTER TABLE renamed RENAME seat TO place');
  t.regex(said, /dropped or renamed; correct the query, and run the job again/);
  await server.sql('INSERT INTO renamed VALUES (3, 30)');
  await job.shows(job.start('SELECT id, place AS seat FROM @'), '1|10', '2|20', '3|30');
});

serialTest('after a duplicate key, corrected data needs --restart', async (t) => {
  const job = await jobOver(t, 'corrected', BY_SEAT);
  const said = await job.failsAfter('INSERT INTO corrected VALUES (3, 20)');
  t.regex(said, /If you correct the data, you also need --restart/);
  await server.sql('UPDATE corrected SET seat = 30 WHERE id = 3');
  await job.shows(job.start('SELECT id, seat FROM @', '--restart'), '1|10', '2|20', '3|30');
});

serialTest('after a duplicate key, the same command runs an edited query', async (t) => {
  const job = await jobOver(t, 'edited', BY_SEAT);
  const said = await job.failsAfter('INSERT INTO edited VALUES (3, 20)');
  t.regex(said, /the query needs DISTINCT ON; fix that and run the same command again/);
  const query = 'SELECT DISTINCT ON (seat) id, seat FROM @ ORDER BY seat, id DESC';
  await job.shows(job.start(query), '1|10', '3|20');
});

serialTest('a scheduled load continues its totals, and notices a lost table', async (t) => {
  const place = new Place(t);
  const secret = `password.file=${place.write('password', PASSWORD)}`;
  const url = `${server.directUrl('fares')}?${secret}&again=new-files&keep=last&keyBy=tag`;
  const words = ['sql', "SELECT tag, sum(fare) AS fare FROM 'in' GROUP BY tag", '--to', url];
  place.write('in/1.csv', 'tag,fare\na,5\nb,6\n');
  await place.done(t, words);
  await place.done(t, words);
  place.write('in/2.csv', 'tag,fare\nb,2\n');
  await place.done(t, words);
  t.deepEqual(await server.sql('SELECT fare FROM fares ORDER BY tag'), ['5', '8']);

  await server.sql('DROP TABLE fares');
  t.regex((await place.run(words)).stderr, /lacks what the previous run wrote/);
});
