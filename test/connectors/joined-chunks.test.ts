import test from 'ava';
import { joinedChunks } from '../../src/connectors/results/joined-chunks.ts';

test('small chunks are joined, and all bytes keep their order', async (t) => {
  const sizes = [...Array(1000).fill(100), 70_000, 0, 65_536, 1];
  const chunks = sizes.map((size, i) => Buffer.alloc(size, i));
  const joined = await Array.fromAsync(joinedChunks(chunks));
  t.is(joined.length, 5);
  t.true(Buffer.concat(joined).equals(Buffer.concat(chunks)));
});
