/** Results that would lose a type or digits between the stages of a job file. */
import test, { type ExecutionContext } from 'ava';
import { oneLine } from '../helpers/one-line.ts';
import { Place } from './helpers/place.ts';

const parse = { name: 'parse', type: 'transform', run: 'parse.py' };

function placeWith(t: ExecutionContext, input: string): Place {
  const place = new Place(t);
  place.write('in.txt', input);
  place.write(
    'parse.py',
    `from decimal import Decimal
import rainstorm
rainstorm.lines().transform(lambda line: {'n': Decimal(line) if '.' in line else None}).run()
`,
  );
  return place;
}

test.serial('a Decimal that the next script would round is a dead letter', async (t) => {
  const place = placeWith(t, '19.99\n0.12345678901234567891\n');
  place.write('copy_rows.py', 'import rainstorm\nrainstorm.jsonl().run()\n');
  const stages = [parse, { name: 'copy', type: 'transform', run: 'copy_rows.py' }];
  const ran = await place.run(
    place.job({ sources: ['in.txt'], stages, sink: { file: '-', format: 'value' } }),
  );
  t.like(ran, { code: 4, stdout: '{"n": 19.99}\n' });
  t.regex(oneLine(ran.stderr), /Decimal 0\.12345678901234567891 as a float/);
});

test.serial('a type that a shared sink cannot receive must be declared', async (t) => {
  const place = placeWith(t, '{}\n');
  place.write('prices.txt', '19.99\nnone\n');
  const sources = [
    { name: 'prices', file: 'prices.txt' },
    { name: 'rest', file: 'in.txt' },
  ];
  const stages = [
    { ...parse, from: 'prices' },
    { name: 'same', type: 'transform', run: 'identity', from: 'rest' },
  ];
  const run = (file: string, more = {}) =>
    place.run(
      place.job({
        sources,
        stages,
        sinks: [{ name: 'all', from: ['parse', 'same'], file, format: 'parquet', ...more }],
      }),
    );
  const undeclared = await run('lost.parquet');
  t.is(undeclared.code, 4, undeclared.stderr);
  t.regex(oneLine(undeclared.stderr), /'n' would lose its type decimal/);
  t.is((await run('kept.parquet', { types: { n: 'decimal(9,2)' } })).code, 0);
  const { stdout } = await place.run([
    'sql',
    "SELECT n, typeof(n) AS type FROM 'kept.parquet' WHERE n > 0",
  ]);
  t.regex(stdout, /19\.99.*DECIMAL\(9,2\)/);
});
