import test from 'ava';
import { ByteSink, CsvRows, formatSink, rowAppends, TextCells } from '../../src/kernels/index.ts';

type Options = Partial<ConstructorParameters<typeof CsvRows>[0]>;

function convert(lines: readonly string[], options: Options = {}): { csv: string; rows: CsvRows } {
  const defaults = { columns: [], isSelection: false, inputHeaders: [], escapesFormulas: false };
  const rows = new CsvRows({ ...defaults, ...options });
  const log = Buffer.from(lines.map((line) => `${line}\n`).join(''));
  rows.scan(log);
  return { csv: Buffer.concat([rows.header(), rows.rows(log)]).toString(), rows };
}

function cells(values: readonly unknown[], options: Options = {}): ReturnType<typeof convert> {
  return convert(
    values.map((a) => JSON.stringify({ a })),
    options,
  );
}

test('columns are the fields of all records, in order of first appearance', (t) => {
  const lines = ['{"b": 1, "a": 2}', '{ "a" : 3 , "c":4 } ', '{}', '{"\\u0061": 5, "a": 6}'];
  t.is(convert(lines).csv, 'b,a,c\n1,2,\n,3,4\n,,\n,6,\n');
});

test('numbers keep every digit, and nested values are compact JSON', (t) => {
  const line =
    '{"a": 12345678901234567890.1000, "b": [1.50, {"c": "x y\\n"}], "c": null, "d": "null", "e": -1E+400}';
  t.is(
    convert([line]).csv,
    'a,b,c,d,e\n12345678901234567890.1000,"[1.50,{""c"":""x y\\n""}]",,null,-1E+400\n',
  );
});

test('line breaks, quotes and backslashes survive in cells and in the header', (t) => {
  t.is(
    cells(['1\n2', '1\r2', '"x\\n"', 'C:\\', ' y ']).csv,
    'a\n"1\n2"\n"1\r2"\n"""x\\n"""\nC:\\\n y \n',
  );
  t.is(convert(['{"a\\nb": 1, "c,\\"": 2}']).csv, '"a\nb","c,"""\n1,2\n');
});

test('a row with one blank cell is not a blank line', (t) => {
  t.is(cells(['', null, ' \t', 'x']).csv, 'a\n""\n""\n" \t"\nx\n');
  t.is(convert(['{"": 1}']).csv, '""\n1\n');
});

test('selected columns leave other fields out, follow paths and report what no record has', (t) => {
  const lines = [
    '{"geo": {"city": "Ulm"}, "id": 1}',
    '{"geo.city": "Bonn", "geo": 2}',
    '{"geo": 3}',
  ];
  const { csv, rows } = convert(lines, { columns: ['geo.city', 'ID'], isSelection: true });
  t.is(csv, 'geo.city,ID\nUlm,\nBonn,\n,\n');
  t.deepEqual(rows.unseenColumns, ['ID']);
  t.deepEqual(rows.fields, ['geo.city', 'geo', 'id']);
});

test('input columns stay together and in order, whichever file is read first', (t) => {
  const inputHeaders = [
    ['id', 'price', 'name'],
    ['price', 'tax', 'id'],
  ];
  const headerOf = (lines: readonly string[]) =>
    convert(lines, { inputHeaders }).rows.columns.join();
  const lines = [
    '{"n": 0, "id": 1, "price": 2, "name": 3, "x": 4}',
    '{"n": 0, "price": 5, "tax": 6, "id": 7, "x": 8}',
  ];
  t.is(convert(lines, { inputHeaders }).csv, 'n,id,price,name,tax,x\n0,1,2,3,,4\n0,7,5,,6,8\n');
  t.is(headerOf(lines.toReversed()), 'n,id,price,name,tax,x');
  t.is(headerOf(['{"price": 1, "id": 2, "x": 3}', '{"tax": 4}']), 'price,id,x,tax', 'not a row');
});

test('more fields than a CSV file may have are an error', (t) => {
  const fields = Array.from({ length: 16_385 }, (_, i) => `"f${i}": 1`);
  t.throws(() => convert([`{${fields.join(', ')}}`]), { code: 'RESULT_COLUMNS_TOO_MANY' });
});

test('formulas are escaped on request; numbers and lone signs never are', (t) => {
  const harmless = [
    -1,
    '-12.5',
    '+1',
    '-1.5e-3',
    '-.5',
    '-5%',
    '-',
    'a=b',
    '-1.234,5',
    ' -1 ',
    ' - ',
  ];
  const plain = cells(harmless);
  t.is(cells(harmless, { escapesFormulas: true }).csv, plain.csv);
  for (const formula of ['=1+1', '+1-555-0100', '-2+3', '@SUM(1;2)', '\t=A1', ' =1+1', ' \t @A1']) {
    t.is(cells([formula]).csv, `a\n${formula}\n`);
    t.like(cells([formula], { escapesFormulas: true }), {
      csv: `a\n'${formula}\n`,
    });
  }
  t.is(convert(['{"=a,b": 1}'], { escapesFormulas: true }).csv, `"'=a,b"\n1\n`);
});

test('formulas are escaped in lines that are CSV already', (t) => {
  const out = new ByteSink(16);
  new TextCells(true).appendLines(out, Buffer.from('=a,-1\n"x,=y","=F(""a"",1)"\n,\n"-1,5",@b\n'));
  t.is(Buffer.from(out.take()).toString(), `'=a,-1\n"x,=y","'=F(""a"",1)"\n,\n"-1,5",'@b\n`);
});

test('the sink kernel lets only JSON objects into the log of a CSV sink', (t) => {
  const sink = (line: string) => {
    const input = { answers: Buffer.from(`{}\n${line}\n`), count: 2, skip: 0 };
    return formatSink({ ...input, form: 'records', format: 'value', objectsOnly: true });
  };
  t.like(sink('{"a": 1}'), { kind: 'ok', lines: 2 });
  for (const line of ['', 'text', '[1]', '{a}', '{"a": 1} x'])
    t.like(sink(line), { lacksFields: true, line });
});

const PLACES = '\xff{"id":0,"note":1}\t';

function convertSpelled(log: string, options: Options = {}): string {
  const defaults = { columns: [], isSelection: false, inputHeaders: [], escapesFormulas: false };
  const rows = new CsvRows({ ...defaults, ...options });
  const lines = log.split(/(?<=\n)/).map((line) => Buffer.from(line, 'latin1'));
  rows.scan(Buffer.concat(lines));
  const whole = Buffer.concat([rows.header(), rows.rows(Buffer.concat(lines))]).toString();
  const byLine = Buffer.concat([rows.header(), ...lines.map((line) => rows.rows(line))]).toString();
  return whole === byLine ? whole : `${whole} differs from ${byLine}`;
}

test('rows that a query has spelled fit the columns and the delimiter of the file', (t) => {
  const log = `${PLACES}1,"a,""b"""\n2,c;d\n{"id":3,"note":"e\\nf"}\n4,\n${PLACES},"{g,"\n`;
  t.is(convertSpelled(log), 'id,note\n1,"a,""b"""\n2,c;d\n3,"e\nf"\n4,\n,"{g,"\n');
  t.is(
    convertSpelled(log, { delimiter: ';' }),
    'id;note\n1;"a,""b"""\n2;"c;d"\n3;"e\nf"\n4;\n;{g,\n',
  );
  t.is(
    convertSpelled(`${PLACES}1,a\n\xff{"note":0,"size":1,"id":2}\tb,9,2\n`, { columns: ['old'] }),
    'old,id,note,size\n,1,a,\n,2,b,9\n',
  );
  t.is(
    convertSpelled(`${PLACES}1,a\n2,\n`, { columns: ['note'], isSelection: true }),
    'note\na\n""\n',
  );
});

test('the sink kernel takes spelled rows only after their places, and judges only objects', (t) => {
  const sink = (answers: string) =>
    formatSink({
      answers: Buffer.from(answers, 'latin1'),
      count: 3,
      skip: 0,
      form: 'records',
      format: 'value',
      objectsOnly: true,
      formulaColumns: [],
    });
  const formula = '{"id":2,"note":"=A1"}';
  t.like(sink(`${PLACES}1,"a,""=b"""\n${formula}\n3,c\n`), {
    bytes: new Uint8Array(Buffer.from(`${PLACES}1,"a,""=b"""\n3,c\n`, 'latin1')),
    lines: 2,
    rejected: [new Uint8Array(Buffer.from(formula))],
  });
  t.like(sink(`1,a\n${PLACES}2,b\n`), { lacksFields: true, line: '1,a' });
});

test('each append of spelled rows begins with their places', (t) => {
  const row = `1,${'x'.repeat(997)}\n`;
  const appends = rowAppends(Buffer.from(PLACES + row.repeat(1500), 'latin1'));
  t.deepEqual(
    appends.map(({ count, bytes }) => [count, Buffer.from(bytes).toString('latin1')]),
    [1049, 451].map((count) => [count, PLACES + row.repeat(count)]),
  );
  t.deepEqual(rowAppends(Buffer.from(`${PLACES}1,a\n{"id":2}\n`, 'latin1')), []);
});
