/** Encoded results that bypass the sink kernel. */
import test from 'ava';
import { countResults, encodedAppends } from '../../src/kernels/index.ts';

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
