import test from 'ava';
import fc from 'fast-check';
import { expandArrays } from '../../../src/operator/batch/json-work.ts';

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
