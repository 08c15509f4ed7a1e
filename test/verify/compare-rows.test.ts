import test from 'ava';
import type { CountedRow } from '../../src/connectors/index.ts';
import type { StoredView } from '../../src/job/index.ts';
import { compareRows } from '../../src/verify/index.ts';

type Row = readonly [hash: string, value: string | null, copies?: number];

/** The differences between the rows of a view and a table with one column of this type. */
async function differences(
  portableType: string,
  latitudes: StoredView['latitudes'],
  view: readonly Row[],
  table: readonly Row[],
): Promise<string[]> {
  async function* rows(given: readonly Row[]): AsyncGenerator<CountedRow> {
    for (const [hash, value, copies = 1] of given) yield { hash, values: [value], copies };
  }
  const columns = [{ name: 'n', type: 'decimal', sqlType: portableType, portableType }];
  const definition = { columns, latitudes } as StoredView;
  const { listed } = await compareRows(definition, { view: rows(view), table: rows(table) });
  return listed.map(({ onlyIn, copies, row }) => `${onlyIn} ${copies} ${row.n}`);
}

test('the copies of a row are counted on both sides', async (t) => {
  const view: Row[] = [
    ['a', 'x', 3],
    ['b', 'y'],
    ['d', 'z'],
  ];
  const table: Row[] = [
    ['a', 'x'],
    ['c', 'w', 2],
    ['d', 'z'],
  ];
  t.deepEqual(await differences('text', [], view, table), ['table 2 w', 'view 2 x', 'view 1 y']);
});

test('a quotient may differ in its last digits, but not by a cent', async (t) => {
  const view: Row[] = [
    ['', '33333333.333333333333'],
    ['', '0.66666666666666666667', 2],
    ['', null],
  ];
  const close: Row[] = [
    ['', null],
    ['', '0.6666666666666666'],
    ['', '33333333.33333333'],
    ['', '0.66666666666666666666'],
  ];
  t.deepEqual(await differences('numeric', ['quotient'], view, close), []);
  const off = close.with(2, ['', '33333333.34333333']);
  t.is((await differences('numeric', ['quotient'], view, off)).length, 2);
});

test('the numbers of an exact array may differ only in their zeros', async (t) => {
  const view: Row[] = [['', '{1.50,NULL,2}']];
  t.deepEqual(await differences('numeric[]', [], view, [['', '{1.5,NULL,2.0}']]), []);
  t.is(
    (await differences('numeric[]', [], view, [['', '{1.5000000000000000001,NULL,2}']])).length,
    2,
  );
});

test('floats are compared across exponents, and NaN equals only itself', async (t) => {
  const view: Row[] = [
    ['', '1e+21'],
    ['', 'NaN'],
    ['', '0'],
  ];
  const table: Row[] = [
    ['', '5.5e-17'],
    ['', '9.999999999999999e+20'],
    ['', 'Infinity'],
  ];
  const found = await differences('double precision', ['float'], view, table);
  t.deepEqual(found, ['table 1 Infinity', 'view 1 NaN']);
});
