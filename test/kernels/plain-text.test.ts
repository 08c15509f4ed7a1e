import test from 'ava';
import { copyPlainText } from '../../src/kernels/json-string.ts';

test('plain text is copied up to the first byte that needs an escape, whatever its neighbor', (t) => {
  const [from, to] = [new Uint8Array(12), new Uint8Array(12)];
  const [source, target] = [from, to].map(({ buffer }) => new DataView(buffer));
  const wrong = [];
  for (let pair = 0; pair < 0x10000; pair++) {
    for (let at = 0; at < 4; at++) {
      from.fill(0x61).set([pair >> 8, pair], at);
      from[9] = 0x0a;
      to.fill(0);
      const expected = from.findIndex((byte) => byte < 0x20 || byte === 0x22 || byte === 0x5c);
      const count = copyPlainText(source, 0, target, 0);
      if (count !== expected || from.some((byte, i) => i < count && to[i] !== byte))
        wrong.push({ pair, at });
    }
  }
  t.deepEqual(wrong.slice(0, 3), []);
});
