/** The views of a real script on a cluster node, in `rainstorm state` and in a browser. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { ViewCosts } from '../../src/api/index.ts';
import { silentLog } from '../../src/core/index.ts';
import { ClusterNode } from '../../src/node/index.ts';
import { nodePlace } from '../../src/page/index.ts';
import { linesOf } from '../../src/page/json-lines.ts';
import { stepGraph } from '../../src/page/step-graph.ts';
import { readViews } from '../../src/page/views.ts';
import { command } from '../cli/helpers.ts';
import { accessProblems, openBrowser, whyNoBrowser } from '../helpers/browser.ts';
import { until } from '../helpers/poll.ts';
import { testUnless } from '../helpers/skip.ts';
import { tmpDir } from '../helpers/tmp-dir.ts';
import { servePlace } from './windowed-job.ts';

const MARKUP = '<img src=x onerror=alert(1)>';
const SCRIPT = `CREATE VIEW old AS FROM 'postgres://app:hunter2@db/shop/sales';
CREATE VIEW paid AS FROM source('in.jsonl', follow := true) WHERE shop <> '${MARKUP}!';
CREATE VIEW totals AS SELECT shop, sum(price) AS total FROM paid GROUP BY 1;
COPY totals TO 'all.jsonl';
COPY (FROM paid WHERE price > 5) TO 'large.jsonl';`;

/** Runs `shop.sql` until `all.jsonl` has a result for each of two shops. */
async function startShop(t: ExecutionContext, sql: string, flags: string[] = []) {
  const cwd = tmpDir(t);
  const node = await ClusterNode.open({
    ...{ data: join(cwd, 'data'), bind: '127.0.0.1', port: 0, join: [], keyFile: null },
    ...{ voters: 1, dropRate: 0, console: silentLog },
  });
  t.teardown(() => node.close());
  const run = (...words: string[]) => command(cwd, [...words, '--cluster', node.address]);
  const sell = (shop: string, price: number) =>
    node.service.append('in.jsonl', Buffer.from(`${JSON.stringify({ shop, price })}\n`));
  await node.service.create('in.jsonl');
  await sell(MARKUP, 7);
  await sell('north', 2);
  writeFileSync(join(cwd, 'shop.sql'), sql);
  const started = await run('run', 'shop.sql', '--detach', ...flags);
  t.is(started.code, 0, started.stderr);
  const hasResults = async () => (await linesOf(node.service, 'all.jsonl')).length === 2;
  await until(hasResults, { what: 'a result for each shop' });
  return { node, run, sell };
}

test('`state` finds the rows of a lone SELECT in all of its tasks', async (t) => {
  const sql = "SELECT shop, sum(price) AS total FROM 'in.jsonl' GROUP BY 1";
  const { node, run } = await startShop(t, sql, ['--follow', '--tasks', '2', '--to', 'all.jsonl']);
  t.true((await node.service.tasks('shop')).some(({ index }) => index === 1));
  const [view, spec] = [await node.service.job('shop'), await node.service.spec('shop')];
  const { boxes = [], edges = [] } = stepGraph({ view, spec, tasks: [] }) ?? {};
  const stages = view.stages.slice(1).map(({ name }) => name);
  const drawn = boxes.flatMap(({ group }) => group ?? []);
  t.deepEqual(drawn, stages, 'each stage is drawn before the views are known');
  t.is(edges.length, boxes.length - 1);
  t.is(
    (await run('state', 'shop', 'sql', 'north')).stdout,
    'sql: aggregate by shop, groups\nshop   total\nnorth      2\n',
  );
});

testUnless(whyNoBrowser(), 'views are shown as text, without passwords', async (t) => {
  const { node, run, sell } = await startShop(t, SCRIPT);
  t.deepEqual(JSON.parse((await run('state', 'shop', 'totals', 'north', '--json')).stdout), {
    ...{ view: 'totals', operator: 'aggregate by shop', store: 'groups' },
    ...{ row: { shop: 'north', total: 2 }, copies: 1 },
  });
  t.like(await run('state', 'shop', 'large'), {
    code: 0,
    stdout: '',
    stderr: 'large stores nothing: it only filters or converts the rows of paid\n',
  });
  const [job, options] = [
    await node.service.job('shop'),
    { stored: 'small', maySample: false } as const,
  ];
  const withoutRows = await readViews(node.service, job, new ViewCosts('shop'), options);
  t.regex(withoutRows[2].operators[0].stores[0].size, /^2 rows, \d+ B$/);
  t.notRegex(JSON.stringify(withoutRows), /north/);

  const { link } = await servePlace(t, nodePlace(node));
  const page = await (await openBrowser(t)).newPage();
  await page.goto(link);
  await page.getByRole('button', { name: 'Views' }).click();
  const group = (name: string) => page.getByRole('group', { name, exact: true });
  await group('view totals').getByText(`{"shop":"${MARKUP}","total":7}`).waitFor();
  await group('view old').getByText('postgres://app:***@db/shop/sales').waitFor();
  const isSampled = async (): Promise<boolean> => {
    await sell('south', 9);
    return (await group('output large').getByText('{"shop":"south","price":9}').count()) > 0;
  };
  await until(isSampled, { what: 'a sample of large' });
  t.is(await page.locator('img').count(), 0);
  t.deepEqual(await accessProblems(page), []);
});
