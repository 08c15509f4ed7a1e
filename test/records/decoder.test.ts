import zlib from 'node:zlib';
import test from 'ava';
import * as fc from 'fast-check';
import { encodingOf } from '../../src/records/encoding.ts';
import { Decoder, type DecoderOptions } from '../../src/records/index.ts';

const options: DecoderOptions = { source: 'in', encoding: 'utf-8', skip: 0, isCrEnough: true };

/** What comes out of `file`, given in pieces of `sizes`. */
async function decode(
  file: Uint8Array,
  more: Partial<DecoderOptions> = {},
  sizes: readonly number[] = [file.length],
): Promise<Buffer> {
  const decoder = new Decoder({ ...options, ...more });
  const parts: Buffer[] = [];
  const takeAll = async (): Promise<void> => {
    for (let text = await decoder.take(); text !== null; text = await decoder.take()) {
      parts.push(Buffer.from(text));
    }
  };
  for (let at = 0, i = 0; at < file.length; i++) {
    const size = Math.max(1, sizes[i % sizes.length]);
    decoder.push(Uint8Array.from(file.subarray(at, at + size)));
    await takeAll();
    at += size;
  }
  decoder.end();
  await takeAll();
  decoder.close();
  return Buffer.concat(parts);
}

const compress = {
  none: (bytes: Buffer) => bytes,
  gzip: (bytes: Buffer) => zlib.gzipSync(bytes),
  zstd: (bytes: Buffer) => zlib.zstdCompressSync(bytes),
  'two gzip members': (bytes: Buffer) =>
    Buffer.concat([zlib.gzipSync(bytes.subarray(0, 7)), zlib.gzipSync(bytes.subarray(7))]),
  'two zstd frames': (bytes: Buffer) =>
    Buffer.concat([
      zlib.zstdCompressSync(bytes.subarray(0, 7)),
      zlib.zstdCompressSync(bytes.subarray(7)),
    ]),
};

const encode: Readonly<Record<string, (text: string) => Buffer>> = {
  'utf-8': (text) => Buffer.from(text),
  'utf-8 with a mark': (text) => Buffer.from(`\ufeff${text}`),
  'utf-16le': (text) => Buffer.from(text, 'utf16le'),
  'utf-16le with a mark': (text) => Buffer.from(`\ufeff${text}`, 'utf16le'),
  'utf-16be': (text) => Buffer.from(text, 'utf16le').swap16(),
  'windows-1252': (text) => Buffer.from(text, 'latin1'),
};

/** Text of letters that each of the encodings has. */
const latin = fc
  .array(fc.oneof(fc.constantFrom('\r', '\n', '\r\n', 'ö', 'ÿ'), fc.string({ maxLength: 8 })))
  .map((parts) => parts.join(''));
const sizes = fc.array(fc.integer({ min: 1, max: 30 }), { minLength: 1, maxLength: 4 });

test('text of any encoding, packed in any way and cut into any pieces, comes out as UTF-8', async (t) => {
  const ways = fc.constantFrom(...Object.values(compress));
  await fc.assert(
    fc.property(
      latin,
      fc.constantFrom(...Object.keys(encode)),
      ways,
      sizes,
      async (text, name, compressed, pieces) => {
        const encoding = name.split(' ')[0];
        t.is((await decode(compressed(encode[name](text)), { encoding }, pieces)).toString(), text);
      },
    ),
    { seed: 1, numRuns: 150 },
  );
});

test('lines in front of the records are left out, however they end and are cut', async (t) => {
  for (const end of ['\n', '\r\n', '\r']) {
    const text = `title${end}${end}a,b${end}1,2${end}`;
    for (const size of [1, 2, 3, 100]) {
      const rest = await decode(Buffer.from(text), { skip: 2 }, [size]);
      t.is(rest.toString(), `a,b${end}1,2${end}`);
    }
  }
  const bars = await decode(Buffer.from('10%\r20%\r\nrest\n'), { skip: 1, isCrEnough: false });
  t.is(bars.toString(), 'rest\n');
});

test('bytes that are not UTF-8 are kept, and half of a surrogate pair is an error', async (t) => {
  const stray = Buffer.from('K\xf6ln\n', 'latin1');
  t.deepEqual(await decode(stray), stray);
  const halves = Buffer.from('a\ud83db\udc00', 'utf16le');
  await t.throwsAsync(decode(halves, { encoding: 'utf-16le' }), { code: 'SOURCE_UNDECODABLE' });
});

test('letters of one, two and more bytes a character are read', async (t) => {
  const cases: readonly (readonly [string, readonly number[], string])[] = [
    ['windows-1252', [0x80, 0x93], '€“'],
    ['macintosh', [0x8a, 0xa7], 'äß'],
    ['windows-1251', [0xcf, 0xf0], 'Пр'],
    ['shift_jis', [0x82, 0xa0, 0x41], 'あA'],
    ['euc-jp', [0xa4, 0xa2, 0x41], 'あA'],
    ['gb18030', [0xc4, 0xe3], '你'],
  ];
  for (const [encoding, bytes, text] of cases) {
    t.is((await decode(Uint8Array.from(bytes), { encoding }, [1])).toString(), text, encoding);
  }
});

test('an archive that ends anywhere within its second member is truncated', async (t) => {
  for (const compress of [zlib.gzipSync, zlib.zstdCompressSync]) {
    const first = compress('one\n');
    const both = Buffer.concat([first, compress('two\n')]);
    for (const size of [1, first.length, both.length]) {
      t.is((await decode(both, {}, [size])).toString(), 'one\ntwo\n');
      for (let length = first.length + 1; length < both.length; length++) {
        const cut = decode(both.subarray(0, length), {}, [size]);
        await t.throwsAsync(cut, { code: 'SOURCE_DAMAGED', message: /is truncated/ });
      }
    }
  }
});

test('an archive that was cut or damaged is an error that says so', async (t) => {
  const text = Buffer.from('some text that is long enough to be packed\n'.repeat(50));
  for (const compressed of [zlib.gzipSync(text), zlib.zstdCompressSync(text)]) {
    const cut = compressed.subarray(0, compressed.length - 5);
    const error = await t.throwsAsync(decode(cut), { code: 'SOURCE_DAMAGED' });
    t.regex(error.message, /is truncated/);
    const longer = Buffer.concat([compressed, Buffer.from('and more')]);
    await t.throwsAsync(decode(longer), { code: 'SOURCE_DAMAGED' });
    await t.throwsAsync(decode(longer, {}, [1]), { code: 'SOURCE_DAMAGED' });
  }
  const filled = Buffer.concat([zlib.gzipSync(text), Buffer.alloc(100)]);
  for (const size of [1, filled.length]) t.deepEqual(await decode(filled, {}, [size]), text);
  const damaged = zlib.gzipSync(text);
  damaged[damaged.length - 8] ^= 1;
  await t.throwsAsync(decode(damaged), { code: 'SOURCE_DAMAGED', message: /is corrupt/ });
});

test('a byte that an encoding does not have is an error that names it', async (t) => {
  const [single, several] = [Uint8Array.of(0x41, 0xa5), Uint8Array.of(0x41, 0xff, 0xff)];
  await t.throwsAsync(
    decode(single, { encoding: 'windows-1253' }).then(() =>
      decode(Uint8Array.of(0xd2), { encoding: 'windows-1253' }),
    ),
    {
      code: 'SOURCE_UNDECODABLE',
      message: /as windows-1253, .*`encoding/,
    },
  );
  await t.throwsAsync(decode(several, { encoding: 'euc-jp' }), { code: 'SOURCE_UNDECODABLE' });
});

test('a small archive that stands for gigabytes is unpacked only as far as it is read', async (t) => {
  const decoder = new Decoder(options);
  decoder.push(zlib.gzipSync(Buffer.alloc(64 * 1024 * 1024)));
  const before = process.memoryUsage().arrayBuffers + process.memoryUsage().external;
  t.true(((await decoder.take())?.length ?? 0) <= 1024 * 1024);
  const after = process.memoryUsage().arrayBuffers + process.memoryUsage().external;
  t.true(after - before < 16 * 1024 * 1024);
  decoder.close();
});

test('a stray byte at the end of a sample may begin a character', (t) => {
  const text = Buffer.from('a;\xe9', 'latin1');
  t.is(encodingOf(text, true), null);
  t.is(encodingOf(text), 'utf-8');
});

test('UTF-16 needs its byte order mark, and zero bytes among words are UTF-8', (t) => {
  const words = ['Anna\0Paris\nBob\0Rome\n', '1\0x\n'.repeat(500), 'Zoë\0Köln\n', '\0\0\0\0GET\n'];
  for (const text of words) t.is(encodingOf(Buffer.from(text)), 'utf-8');
  t.is(encodingOf(Buffer.from('\ufeffid\n', 'utf16le')), 'utf-16le');
  t.is(encodingOf(Buffer.from('id\n', 'utf16le')), null);
  t.is(encodingOf(Buffer.from('id\n', 'utf16le').swap16()), null);
});
