import test from 'ava';
import { formatSchemaFile, parseSchemaFile } from '../../src/job/index.ts';

test('names and options survive the YAML of a schema file, and columns keep their order', (t) => {
  const names = [
    'b',
    '2026',
    '1',
    'null',
    'true',
    'a: #b',
    'it\'s "5"',
    ' x ',
    '',
    'a\nb',
    '*',
    'ü',
    '__proto__',
  ];
  const type = 'STRUCT("a: b" DECIMAL(9,2))[]';
  const options = { delimiter: '\t', header: names, quote: "'", comment: '#', skip: 2 };
  const entry = { name: 'logs/*.csv', format: 'csv', options } as const;
  const columns = names.map((name) => ({ name, type, rule: 'declared' }));
  t.deepEqual(parseSchemaFile(formatSchemaFile([{ ...entry, columns }]), 's.yaml'), [
    { ...entry, columns: names.map((name) => [name, type]) },
  ]);
  t.deepEqual(parseSchemaFile(formatSchemaFile([]), 's.yaml'), []);
});

test('a column name without quotes keeps its spelling', (t) => {
  const names = ['no', 'off', 'null', '~', 'True', '1e3', '007', '0x1F', '1.10', '.inf', '<<'];
  const columns = names.map((name) => `      ${name}: INT\n`).join('');
  const [entry] = parseSchemaFile(`sources:\n  1.0:\n    columns:\n${columns}`, 's.yaml');
  t.deepEqual(entry, { name: '1.0', options: {}, columns: names.map((name) => [name, 'INT']) });
});

test('a mistake in a schema file is reported with its line', (t) => {
  const entry = 'sources:\n  a:\n    ';
  const mistakes: [string, RegExp][] = [
    ['', /line 1: the file is empty; write one/],
    ['id,n\n1,2\n', /line 1: a schema file has the map 'sources'/],
    ['sources: {}\na: {}', /line 2: the key 'a' is unknown/],
    [entry, /line 2: a must be a map/],
    [`${entry}format: xml`, /line 3: format must be one of csv/],
    [`${entry}comment: #`, /line 3: comment must be a string.*in quotes/],
    [`${entry}header: [null, 1e3]`, /line 3: header must be a string.*in quotes/],
    [`${entry}skip: -1`, /line 3: skip must be a number/],
    [`${entry}encoding: utf-9`, /line 3: the encoding utf-9 is unknown/],
    [`${entry}types: { n: INT }`, /line 3: .*below 'columns'/],
    [`${entry}columns: [n]`, /line 3: columns must map names/],
    [`${entry}columns:\n      n:`, /line 4: the column n needs a SQL type/],
    [`${entry}columns:\n      n: INT\n      n: DATE`, /line 5: /],
  ];
  for (const [text, message] of mistakes)
    t.throws(() => parseSchemaFile(text, 's.yaml'), { message }, text);
});
