import test from 'ava';
import { Project, recordsOf } from './project.ts';

const PRICES = `import rainstorm
orders = rainstorm.csv()
orders.transform(lambda order: {'price': float(order.price)})
orders.run()
`;

test('smoke tests run with the default freshness', (t) => {
  t.is(process.env.RAINSTORM_FRESHNESS, undefined);
});

test.serial('a job file with two sinks counts words in two tasks', async (t) => {
  const project = new Project(t, {
    'app.log': 'disk full\ndisk slow\n',
    'words.yaml': `sources: [{ file: app.log, format: lines }]
stages:
  - { name: words, type: transform, run: split_words }
  - { name: count, type: aggregate, run: count_by_key, tasks: 2 }
sinks:
  - { name: all, from: words, file: words.txt }
  - { name: counts, from: count, file: counts.txt, keep: last }
`,
  });
  await project.run('run', 'words.yaml');
  t.is(project.text('counts.txt'), 'disk: 2\nfull: 1\nslow: 1\n');
  t.deepEqual(project.text('words.txt').match(/^\w+/gm), ['disk', 'full', 'disk', 'slow']);
});

test.serial('a Python job with two tasks totals 100,000 rows', async (t) => {
  const ids = Array.from({ length: 100_000 }, (_, id) => id);
  const project = new Project(t, {
    'orders.csv': `shop,price\n${ids.map((id) => `s${id % 50},${id}\n`).join('')}`,
    'revenue.py': `import rainstorm
orders = rainstorm.csv()
@orders.aggregate(key='shop')
def revenue(order, total=0):
    return total + int(order.price)
orders.run()
`,
  });
  const expected = Array.from({ length: 50 }, (_, shop) => ({ shop: `s${shop}`, revenue: 0 }));
  for (const id of ids) expected[id % 50].revenue += id;
  const totals = recordsOf(await project.run('run', 'revenue.py', 'orders.csv', '--tasks', '2'));
  totals.sort((a, b) => a.revenue - b.revenue);
  t.deepEqual(totals, expected);
});

test.serial('a Python window merges two files in event time', async (t) => {
  const hit = (page, second) => `{"page": "${page}", "at": "2026-03-01T10:00:${second}Z"}\n`;
  const project = new Project(t, {
    'a.jsonl': hit('cart', 30) + hit('home', 25) + hit('late', 15),
    'b.jsonl': hit('login', 11) + hit('pay', 50),
    'pages.py': `import rainstorm
hits = rainstorm.jsonl('?.jsonl').timed('at', late='10s')
@hits.aggregate(every='1min')
def pages(hit, seen=()):
    return (*seen, hit['page'])
hits.run()
`,
  });
  const windows = recordsOf(await project.run('run', 'pages.py')).map(({ pages }) => pages);
  t.deepEqual(windows, [['login', 'home', 'cart', 'pay']]);
});

test.serial('dlq retry sends only the failed record through the fixed script', async (t) => {
  const project = new Project(t, { 'prices.py': PRICES, 'in.csv': 'id,price\n1,20\n2,~35\n' });
  const first = await project.start(['run', 'prices.py', 'in.csv', '--to', 'out.jsonl']).ended;
  t.is(first.code, 4, first.stderr);
  t.deepEqual(recordsOf(project.text('out.jsonl')), [{ price: 20 }]);
  project.write('prices.py', PRICES.replace('order.price', "order.price.lstrip('~')"));
  await project.run('dlq', 'retry', 'prices');
  t.deepEqual(recordsOf(project.text('out.jsonl')), [{ price: 20 }, { price: 35 }]);
});

test.serial('a Python job with --strict exits with 1 if a record fails', async (t) => {
  const project = new Project(t, { 'prices.py': PRICES, 'in.csv': 'id,price\n1,20\n2,free\n' });
  const { code, stderr } = await project.start(['run', 'prices.py', 'in.csv', '--strict']).ended;
  t.is(code, 1);
  t.regex(stderr, /ValueError/);
});

test.serial("a job replaces the user's own file only with --overwrite", async (t) => {
  const files = { 'prices.py': PRICES, 'in.csv': 'id,price\n1,20\n', 'out.jsonl': 'notes\n' };
  const project = new Project(t, files);
  const command = ['run', 'prices.py', 'in.csv', '--to', 'out.jsonl'];
  t.is((await project.start(command).ended).code, 2);
  t.is(project.text('out.jsonl'), 'notes\n');
  await project.run(...command, '--overwrite');
  t.deepEqual(recordsOf(project.text('out.jsonl')), [{ price: 20 }]);
});
