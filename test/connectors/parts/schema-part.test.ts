import test from 'ava';
import { OutputSchema } from '../../../src/connectors/parquet/output-schema.ts';
import { hasGrown, schemaPartName } from '../../../src/connectors/parts/schema-part.ts';
import { RowReader } from '../../../src/connectors/types/row.ts';

test("an archive takes a query's wider number, and its schema part sorts first", (t) => {
  for (const [narrow, wide, value] of [
    ['decimal(9,2)', 'decimal(12,3)', '0.125'],
    ['list<decimal(9,2)>', 'list<decimal(10,2)>', '[12345678]'],
    ['decimal(9,2)', 'double', '0.125'],
    ['int32', 'int64', '3000000000'],
    ['struct<a:double,b:double>', 'json', '[1]'],
    ['int32', 'decimal(10,0)', '3000000000'],
  ]) {
    const sink = { columns: [], sourceTypes: { n: narrow }, widensToText: true };
    const earlier = [{ name: 'n', type: narrow, isInferred: true }];
    const schema = new OutputSchema(sink, earlier);
    schema.add(new RowReader(sink).read(Buffer.from(`{"n":${value}}`), `{"n":"${wide}"}`));
    t.is(schema.columns[0].type, wide);
    t.true(hasGrown(earlier, schema.columns));
    t.true(schemaPartName(schema.columns) < schemaPartName(earlier));
    t.true(schemaPartName(earlier) < 'part--schema-99996.parquet', 'that of an earlier release');
  }
});

test('a word after nested values makes their column JSON, to which DuckDB can cast both', (t) => {
  for (const type of ['struct<a:int64>', 'list<int64>']) {
    const sink = { columns: [], sourceTypes: { n: type }, widensToText: true };
    const schema = new OutputSchema(sink, [{ name: 'n', type, isInferred: true }]);
    schema.add(new RowReader(sink).read(Buffer.from('{"n":"off"}'), '{"n":"string"}'));
    t.is(schema.columns[0].type, 'json');
  }
});
