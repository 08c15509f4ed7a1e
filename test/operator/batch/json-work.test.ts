import test from 'ava';
import fc from 'fast-check';
import { expandArrays, hasShortNumbers } from '../../../src/operator/batch/json-work.ts';

test('every run of 19 digits is found', (t) => {
  const digits = fc.integer({ min: 0, max: 21 }).map((n) => '0123456789'.repeat(3).slice(0, n));
  const texts = fc.array(fc.tuple(digits, fc.constantFrom('/', ':', '', 'é')), { maxLength: 5 });
  fc.assert(
    fc.property(texts, (parts) => {
      const text = parts.flat().join('');
      t.is(hasShortNumbers(Buffer.from(text)), !/\d{19}/.test(text), text);
    }),
    { numRuns: 2000, seed: 1 },
  );
});

test('arrays become lines with spaces, and the lines around them stay', (t) => {
  const text = fc.string({ unit: fc.constantFrom(...'a,:{}[]"\\\né'), maxLength: 4 });
  const object = fc.dictionary(text, fc.oneof(text, fc.nat(9), fc.constant(null)), { maxKeys: 4 });
  const json = JSON.stringify;
  const line = (members: object) =>
    `{${Object.entries(members)
      .map(([name, value]) => `${json(name)}: ${json(value)}`)
      .join(', ')}}\n`;
  const parts = fc.array(fc.oneof(text, fc.array(object, { minLength: 1, maxLength: 3 })));
  fc.assert(
    fc.property(parts, (all) => {
      let [data, expected] = [Buffer.alloc(0), ''];
      const arrays: [number, number][] = [];
      for (const part of all) {
        const start = data.length;
        const isText = typeof part === 'string';
        data = Buffer.concat([data, Buffer.from(isText ? part : json(part))]);
        expected += isText ? part : part.map(line).join('');
        if (!isText) arrays.push([start, data.length]);
      }
      t.is(expandArrays(data, arrays).toString(), expected);
    }),
    { numRuns: 500, seed: 2 },
  );
  const densest = `[{${'"":0,'.repeat(999)}"":0}]`;
  t.is(expandArrays(Buffer.from(densest), [[0, densest.length]]).length, 7001);
  t.throws(() => expandArrays(Buffer.from('[{}]'), [[0, 5]]), { instanceOf: RangeError });
});
