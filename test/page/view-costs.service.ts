/** The time and state of each view of real jobs on a cluster node, for scripts and in a browser. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { type Service, type ViewCost, ViewCosts } from '../../src/api/index.ts';
import { silentLog } from '../../src/core/index.ts';
import { ClusterNode } from '../../src/node/index.ts';
import { nodePlace, type Place } from '../../src/page/index.ts';
import { linesOf } from '../../src/page/json-lines.ts';
import { stepGraph } from '../../src/page/step-graph.ts';
import { command } from '../cli/helpers.ts';
import { accessProblems, openBrowser, whyNoBrowser } from '../helpers/browser.ts';
import { until } from '../helpers/poll.ts';
import { testUnless } from '../helpers/skip.ts';
import { tmpDir } from '../helpers/tmp-dir.ts';
import { servePlace } from './windowed-job.ts';

const MARKUP = '<img src=x onerror=alert(1)>';

interface Setup {
  /** By file, how many rows it has. */
  readonly tables: Readonly<Record<string, number>>;
  readonly file: string;
  readonly code: string;
  readonly flags?: readonly string[];
}

async function start(t: ExecutionContext, { tables, file, code, flags = [] }: Setup) {
  const cwd = tmpDir(t);
  const node = await ClusterNode.open({
    ...{ data: join(cwd, 'data'), bind: '127.0.0.1', port: 0, join: [], keyFile: null },
    ...{ voters: 1, dropRate: 0, console: silentLog },
  });
  t.teardown(() => node.close());
  for (const [name, count] of Object.entries(tables)) {
    const rows = Array.from({ length: count }, (_, id) => `{"id":${id},"shop":${id % 3}}\n`);
    await node.service.create(name);
    await node.service.append(name, Buffer.from(rows.join('')));
  }
  writeFileSync(join(cwd, file), code);
  const run = (...words: string[]) => command(cwd, [...words, '--cluster', node.address]);
  const started = await run('run', file, '--detach', ...flags);
  t.is(started.code, 0, started.stderr);
  return { node, run };
}

/** Waits until `name` holds so many rows. */
async function costsWith(service: Service, name: string, rows: number): Promise<ViewCost[]> {
  const reader = new ViewCosts('shop');
  let costs: ViewCost[] = [];
  const holds = async (): Promise<boolean> => {
    if ((await service.queryFigures('shop')).length > 0) costs = await reader.read(service);
    return costs.some((view) => view.name === name && view.rows === rows);
  };
  await until(holds, { what: `${rows} rows in ${name}` });
  return costs;
}

async function edgesOf(service: Service, costs: readonly ViewCost[]): Promise<string[]> {
  const [view, spec] = [await service.job('shop'), await service.spec('shop')];
  const { boxes = [], edges = [] } = stepGraph({ view, spec, tasks: [], costs }) ?? {};
  const nameOf = (id: string) => boxes.find((box) => box.id === id)?.name;
  return edges.map((edge) => edge.map(nameOf).join(' > ')).sort();
}

test('the tasks of a partitioned query add up, and an inlined view keeps its own work', async (t) => {
  const { node, run } = await start(t, {
    tables: { 'in.jsonl': 500 },
    file: 'shop.sql',
    code: `CREATE VIEW seen AS SELECT id, count(*) AS n FROM 'in.jsonl' GROUP BY 1;
      COPY (FROM seen WHERE n > 0) TO 'all.jsonl'`,
    flags: ['--follow', '--tasks', '2'],
  });
  const costs = await costsWith(node.service, 'seen', 500);
  t.true((await node.service.tasks('shop')).some(({ index }) => index === 1));
  t.deepEqual(await edgesOf(node.service, costs), ['in.jsonl > seen', 'seen > all.jsonl']);
  const hasResults = async () => (await linesOf(node.service, 'all.jsonl')).length === 500;
  await until(hasResults, { what: 'all results' });
  const listed: ViewCost[] = JSON.parse((await run('state', 'shop', '--costs', '--json')).stdout);
  t.deepEqual(
    listed.map(({ kind, rows, timeShare }) => [kind, rows, Number(timeShare) > 0]),
    [
      ['view', 500, true],
      ['output', 0, false],
      ['table', 0, true],
    ],
  );
  t.true(listed.reduce((sum, { timeShare }) => sum + Number(timeShare), 0) < 1);
});

test('a Python query that is compiled from its first records has figures', async (t) => {
  const { node } = await start(t, {
    tables: { 'in.jsonl': 30 },
    file: 'shop.py',
    code: `import rainstorm
def parse(row):
    return {'shop': row['shop']}
def label(change):
    return str(change)
rows = rainstorm.jsonl('in.jsonl', follow=True)
rows.transform(parse)
totals = rainstorm.sql('SELECT shop, count(*) AS n FROM sales GROUP BY 1', sales=rows, name='totals')
totals.transform(label)
totals.to('all.jsonl')
rainstorm.run()
`,
  });
  const costs = await costsWith(node.service, 'totals', 3);
  t.is((await node.service.spec('shop')).queries?.[0].plan, null);
  t.deepEqual(await edgesOf(node.service, costs), [
    'in.jsonl > parse',
    'label > all.jsonl',
    'parse > sales',
    'sales > totals',
    'totals > label',
  ]);
});

const LARGE_ROWS = 30_000;

/** Twelve tables, each behind a view, two joins, and ten outputs. */
function wideJob(): Setup {
  const tables: Record<string, number> = {};
  const statements: string[] = [];
  for (let n = 0; n < 12; n++) {
    tables[`table${n}.jsonl`] = n === 0 ? LARGE_ROWS : 3;
    statements.push(`CREATE VIEW t${n} AS FROM 'table${n}.jsonl'`);
  }
  statements.push(
    `CREATE VIEW "${MARKUP}" AS SELECT id, t9.shop FROM t9 JOIN t10 USING (id)`,
    'CREATE VIEW pairs AS SELECT id, t1.shop FROM t1 JOIN t11 USING (id)',
    "COPY (SELECT id, count(*) FROM t0 GROUP BY 1) TO 'out0.jsonl'",
    "COPY pairs TO 'out1.jsonl'",
    `COPY "${MARKUP}" TO 'out9.jsonl'`,
  );
  for (let n = 2; n < 9; n++) statements.push(`COPY t${n} TO 'out${n}.jsonl'`);
  return { tables, file: 'shop.sql', code: statements.join(';\n'), flags: ['--follow'] };
}

testUnless(whyNoBrowser(), 'a wide job fits a screen, and no stored row is read', async (t) => {
  const { node } = await start(t, wideJob());
  await costsWith(node.service, 'out0', LARGE_ROWS);
  const outlines: unknown[] = [];
  const state: Service['state'] = (query) => {
    outlines.push(query.outline);
    return node.service.state(query);
  };
  const service = { ...node.service, state };
  const place: Place = {
    ...nodePlace(node),
    ask: (body) => body({ service, cluster: node, name: 'n' }),
  };
  const page = await (await openBrowser(t)).newPage({ viewport: { width: 1440, height: 900 } });
  await page.goto((await servePlace(t, place)).link);
  const graph = page.getByRole('group', { name: 'Graph of the views' });
  await graph
    .getByTitle(/^output out0.jsonl, from t0/)
    .getByText('30 k rows')
    .waitFor();
  await graph.getByTitle(`view ${MARKUP}, from t9 and t10`).getByText('6 rows').waitFor();

  const corners = new Set<string>();
  for (const box of await graph.locator('.step').all()) {
    const { x = 0, y = 0, width = 0, height = 0 } = (await box.boundingBox()) ?? {};
    t.true(width > 0 && y + height <= 900 && x + width <= 1020, `${await box.textContent()}`);
    corners.add(`${x} ${y}`);
  }
  t.is(corners.size, 12 + 14 + 10);

  await page.getByRole('button', { name: 'Views' }).click();
  const large = page.getByRole('group', { name: 'output out0', exact: true });
  await large.getByText('30,000 rows held').waitFor();
  await large.getByText(/^\d+% of the time$/).waitFor();
  t.deepEqual(outlines, ['submitted']);
  await page.getByRole('button', { name: 'Read stored rows' }).click();
  await large.getByText(/^30,000 rows, \d/).waitFor();
  t.deepEqual(outlines, ['submitted', 'measured']);
  t.is(await page.locator('img').count(), 0);
  t.deepEqual(await accessProblems(page), []);

  await page.setViewportSize({ width: 390, height: 800 });
  await page.waitForFunction('document.documentElement.scrollWidth <= 390');
});
