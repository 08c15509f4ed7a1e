import { execFileSync } from 'node:child_process';
import test from 'ava';
import { parseTypeList } from '../../src/cli/type-list.ts';
import { Place } from './helpers/place.ts';

test('the guessed types that plan shows can be pasted into a shell, and change no result', async (t) => {
  const place = new Place(t);
  const order = {
    id: 1,
    'a,b': 1.5,
    'x=y': '2026-03-01T10:00:00Z',
    'it\'s "$5" (net)': true,
    ' padded ': '2026-03-01',
    items: [{ 'k=1, "j"': 2, tags: ['a'] }],
    nothing: null,
    buyer: { id: 1, note: null, age: null },
  };
  place.write('orders.jsonl', `${JSON.stringify(order)}\n`);
  place.write('shops.csv', 'id,zip\n1.0,01067\n');
  place.write(
    'all.sql',
    "SELECT o.*, zip, buyer.age * 2 FROM 'orders.jsonl' o JOIN 'shops.csv' s ON o.id = s.id",
  );
  const { stdout } = await place.run(['plan', 'all.sql']);
  const [, pasted = ''] = /^ {2}guessed +(--types.*)$/m.exec(stdout) ?? [];
  const option = execFileSync('sh', ['-c', `printf %s ${pasted}`]).toString();
  t.deepEqual(parseTypeList(option.slice('--types='.length)), {
    'orders.id': 'BIGINT',
    'orders.a,b': 'DOUBLE',
    'orders.x=y': 'TIMESTAMPTZ',
    'orders.it\'s "$5" (net)': 'BOOLEAN',
    'orders. padded ': 'DATE',
    'orders.items': 'STRUCT("k=1, ""j""" BIGINT, "tags" VARCHAR[])[]',
    'orders.buyer': 'STRUCT("id" BIGINT, "note" VARCHAR, "age" DOUBLE)',
    'shops.id': 'DOUBLE',
    'shops.zip': 'VARCHAR',
  });
  t.notRegex((await place.run(['plan', 'all.sql', option])).stdout, /^ {2}guessed /m);
  await place.done(t, ['run', 'all.sql', '--to', 'guessed.jsonl']);
  await place.done(t, ['run', 'all.sql', '--to', 'declared.jsonl', '--name', 'declared', option]);
  t.is(place.lines('guessed.jsonl').length, 1);
  t.is(place.text('declared.jsonl'), place.text('guessed.jsonl'));
});

test('a name in --types needs quotes only for a comma', (t) => {
  t.deepEqual(parseTypeList('5"=INT, size (cm) = DECIMAL(9, 2),6"=INT,a=b=DATE'), {
    '5"': 'INT',
    'size (cm)': 'DECIMAL(9, 2)',
    '6"': 'INT',
    'a=b': 'DATE',
  });
  t.throws(() => parseTypeList('a,b=INT'), { message: /not 'a'/ });
});

test.serial('plan names the view whose cost grows with its state', async (t) => {
  const place = new Place(t);
  place.write('sales.csv', 'shop,price\nnorth,5\n');
  place.write(
    'report.sql',
    `CREATE VIEW middles AS SELECT shop, median(price) AS middle FROM 'sales.csv' GROUP BY 1;
     COPY (SELECT shop, sum(price) FROM 'sales.csv' GROUP BY 1) TO 'totals.jsonl';
     COPY (SELECT shop, stddev(price) FROM 'sales.csv' GROUP BY 1) TO 'spread.jsonl';
     COPY (FROM middles WHERE middle > 1) TO 'high.jsonl';`,
  );
  const { stdout, stderr } = await place.run(['plan', 'report.sql', '--follow']);
  const named = [...stdout.matchAll(/^ +(.*): the cost of a change grows/gm)].map(
    ([, name]) => name,
  );
  t.deepEqual(named.sort(), ['aggregate in middles', 'aggregate in spread'], stderr);
});
