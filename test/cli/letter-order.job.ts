/** `dlq ls` lists the dead letters of several readers as one reader would have written them. */
import test from 'ava';
import { LoneNode } from './lone-node.ts';

const ROWS = 6000;
const BAD_EVERY = 100;
/** So long that the file has several bundles. */
const NOTE = 'x'.repeat(1000);

const SCRIPT = `import rainstorm
rows = rainstorm.jsonl('rows.jsonl')
rows.transform(lambda row: {'k': row['k'], 'v': int(row['v'])})
rows.aggregate({'s': rainstorm.agg.sum('v')}, key='k')
rows.run()
`;

test('the dead letters of three readers are listed in the order of the source', async (t) => {
  const node = new LoneNode(t);
  await node.start();
  const rows = Array.from({ length: ROWS }, (_, n) => {
    return `${JSON.stringify({ k: n % 7, v: n % BAD_EVERY === 0 ? 'bad' : n, note: NOTE })}\n`;
  });
  node.write('local.jsonl', rows.join(''));
  await node.ask('fs create rows.jsonl ./local.jsonl');
  node.write('sums.py', SCRIPT);
  await node.ask(`run sums.py --tasks 3 --max-dead-letters ${ROWS}`);
  const letters: { input: string; task: number }[] = JSON.parse(
    await node.ask('dlq ls sums --json'),
  );
  t.true(new Set(letters.map(({ task }) => task)).size > 1, 'several readers have letters');
  t.deepEqual(
    letters.map(({ input }) => Number(/\d+/.exec(input))),
    Array.from({ length: ROWS / BAD_EVERY }, (_, n) => n * BAD_EVERY + 1),
  );
});
