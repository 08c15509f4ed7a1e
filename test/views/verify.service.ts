/** What commands say about the views that the server refreshes. */
import test from 'ava';
import type { JobView } from '../../src/leader/index.ts';
import { serialTest } from '../connectors/postgres/followed-run.ts';
import { PostgresServer, postgresMissing } from '../connectors/postgres/server.ts';
import { ViewShop } from '../connectors/postgres/view-shop.ts';

const server = new PostgresServer();

test.before(() => (postgresMissing === null ? server.start() : undefined));
test.after.always(() => server.remove());

serialTest(
  'verify compares during writes, and reports a planted row and a stale table',
  async (t) => {
    const more = `CREATE TABLE tags (id int PRIMARY KEY, name text); INSERT INTO tags VALUES (1, 'a'), (2, 'b');
    CREATE VIEW planted AS TABLE tags; CREATE VIEW listed AS SELECT json_agg(name) AS names FROM tags;
    CREATE VIEW broken AS SELECT 1 / (id - 1) AS n FROM tags; CREATE VIEW timed AS SELECT now() AS at`;
    const shop = await ViewShop.create(t, server, 'checked', more);
    const running = shop.start(
      shop.copying(
        ['sales', 'planted', 'listed', 'broken', 'timed'],
        '--refresh',
        'server',
        '--freshness',
        '1h',
      ),
    );
    await shop.untilEqual(running, 'live_planted', 'TABLE planted');
    await shop.untilEqual(running, 'live_listed', 'TABLE listed');
    await shop.sql(
      `UPDATE live_planted SET name = 'c' WHERE id = 2; UPDATE live_listed SET names = '["b", "a"]'`,
    );
    await shop.write();

    t.like(await shop.verify(), {
      code: 1,
      checks: [
        { outcome: 'proved' },
        { outcome: 'refuted', violations: 2 },
        { outcome: 'skipped' },
        { outcome: 'refuted', notes: ['it is stale: division by zero'] },
        { outcome: 'skipped' },
      ],
    });
    const [{ serverViews }] = await shop.place.list<JobView[]>('jobs');
    t.like(serverViews, [
      { table: 'checked.live_sales', method: 'key', key: ['city'], problem: null },
    ]);
    t.regex(
      (await shop.place.run(['jobs'])).stdout,
      /checked.live_broken is stale: division by zero/,
    );
  },
);
