import { gzipSync } from 'node:zlib';
import test from 'ava';
import { type SourceInput, SourceText } from '../../src/connectors/index.ts';
import { seededRandom } from '../../src/core/index.ts';

/** Numbers that do not pack well, so that the file is several pieces long. */
function numbers(count: number): Buffer {
  const random = seededRandom(3);
  return Buffer.from(Buffer.from(random.bytes(count)).toString('hex'));
}

test('the place in a packed file is never ahead of the text that was taken from it', async (t) => {
  const text = numbers(800_000);
  const file = gzipSync(text);
  const input = {
    name: 'numbers.gz',
    read: async (into: Uint8Array, offset: number) => {
      return file.copy(into, 0, offset, Math.min(file.length, offset + into.length));
    },
  } as SourceInput;
  const extent = { end: file.length, findEnd: async () => file.length };
  const source = { format: 'lines', encoding: 'utf-8', skip: 0 } as const;
  const opened = new SourceText({ input, source, extent });
  t.teardown(() => opened.close());
  const into = new Uint8Array(50_000);
  const steps = new Set<number>();
  let offset = 0;
  for (let got = -1; got !== 0; offset += got) {
    const part = opened.fileOffset(offset) / file.length;
    t.true(part <= offset / text.length + 0.01, `${part} at ${offset / text.length}`);
    steps.add(part);
    got = await opened.read(into, offset);
  }
  t.is(offset, text.length);
  t.is(opened.fileOffset(offset), file.length);
  t.true(steps.size > 10, 'it moves on all the while');
});
