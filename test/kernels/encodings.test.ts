/** Encoded results that bypass the sink kernel. */
import test from 'ava';
import { countResults, encodedAppends, LoggedFile } from '../../src/kernels/index.ts';

const [TYPES, NO_TYPES] = ['\xffTcopy{"a": "string"}\n', '\xffT\n'];
const appendsOf = (answer: string) => encodedAppends(Buffer.from(answer, 'latin1'));

test('rows of COPY are cut into appends that each declare their types', (t) => {
  const rows = Array.from({ length: 3000 }, (_, n) => `${'x'.repeat(n % 1500)}\n`).join('');
  const appends = appendsOf(`${TYPES}${rows}${NO_TYPES}${TYPES}\n${NO_TYPES}`);
  t.is(appends.length, 4);
  let joined = '';
  for (const { count, bytes } of appends) {
    const text = Buffer.from(bytes).toString('latin1');
    t.true(text.startsWith(TYPES) && text.endsWith(`\n${NO_TYPES}`));
    t.is(count, countResults(bytes, 'controlled'));
    joined += text.slice(TYPES.length, -NO_TYPES.length);
  }
  t.true(joined === `${rows}\n`);
});

test('an answer with any other line is left to the kernel', (t) => {
  const run = `${TYPES}a\n${NO_TYPES}`;
  const others = [`\xffB\n${run}`, `${run}{}\n`, `${TYPES}a\n`, `${TYPES}a\n\xffE\n${NO_TYPES}`];
  for (const answer of others) t.deepEqual(appendsOf(answer), []);
});

test('any range of a logged file is read as it was written, whatever the padding', (t) => {
  for (const size of [150_000, 150_001, 150_002]) {
    const bytes = Buffer.from(Array.from({ length: size }, (_, n) => n % 251));
    const file = new LoggedFile(Buffer.from(`7,70 ${bytes.toString('base64')}`));
    t.is(file.size, size);
    for (const start of [0, 1, 2, 3, size - 8]) {
      for (const end of [start, start + 1, start + 2, size - 1, size])
        t.true(file.read(start, end - start).equals(bytes.subarray(start, end)), `${start}-${end}`);
    }
  }
});
