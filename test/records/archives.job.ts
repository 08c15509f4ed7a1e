/** Archives are read or refused by name, by both readers. */
import zlib from 'node:zlib';
import test from 'ava';
import { readWithEngine, readWithPython } from './both-readers.ts';
import { readSource } from './read-source.ts';

const TEXT = Buffer.from('id,city\n1,Bonn\n');
const RECORDS = [{ id: '1', city: 'Bonn' }];
const hex = (digits: string): Buffer => Buffer.from(digits.replaceAll(' ', ''), 'hex');
const latin1 = (text: string): Buffer => Buffer.from(text, 'latin1');

/** A tar archive of one file; `magic` is empty in the Version 7 format. */
function tar(magic: string): Buffer {
  const archive = Buffer.alloc(2048);
  archive.write('in.csv');
  archive.write(['0000644', '0001750', '0001750', '00000000017', ''].join('\0'), 100);
  archive.write(magic, 257);
  TEXT.copy(archive, 512);
  return archive;
}

const refused: readonly (readonly [string, Buffer, RegExp])[] = [
  ['bzip2 -1', latin1('BZh11AY&SY\x9a'), /bzip2/],
  ['bzip2 -6', latin1('BZh61AY&SY\x9a'), /bzip2/],
  ['empty bzip2', hex('425a6839 177245385090 00000000'), /bzip2/],
  ['xz', hex('fd377a585a00 0004'), /with xz/],
  ['lzma', hex('5d 00008000 ffffffffffffffff 0034'), /lzma/],
  ['lzma with its size', hex('5d 00000100 0f00000000000000 0034'), /lzma/],
  ['lz4', hex('04224d18 6440a7'), /lz4/],
  ['legacy lz4', hex('02214c18 10000000'), /lz4/],
  ['zip', latin1('PK\x03\x04\x14\0'), /ZIP/],
  ['empty zip', latin1('PK\x05\x06\0\0'), /ZIP/],
  ['7z', hex('377abcaf271c 0004'), /7z/],
  ['rar', latin1('Rar!\x1a\x07\x01\0'), /RAR/],
  ['compress', hex('1f9d90 69c8'), /\(\.Z\)/],
  ['snappy', latin1('\xff\x06\0\0sNaPpY\x01'), /Snappy/],
  ['Parquet inside gzip', zlib.gzipSync(latin1('PAR1\x15\x04\x15')), /Parquet/],
  ['POSIX tar', tar('ustar\x0000'), /tar archive/],
  ['GNU tar', tar('ustar  '), /tar archive/],
  ['Version 7 tar', tar(''), /tar archive/],
  ['tar in gzip', zlib.gzipSync(tar('ustar  ')), /tar archive \(inside gzip/],
  ['gzip in gzip', zlib.gzipSync(zlib.gzipSync(TEXT)), /with gzip \(inside gzip/],
  ['zstd in gzip', zlib.gzipSync(zlib.zstdCompressSync(TEXT)), /with zstd \(inside gzip/],
];
const refusedByPython = readWithPython(refused.map(([, content]) => ({ content })));

for (const [i, [name, content, expected]] of refused.entries()) {
  test(`${name} is refused by name`, async (t) => {
    const error = { code: 'SOURCE_NOT_TEXT', message: expected };
    await t.throwsAsync(readSource(t, content, 'format: csv'), error);
    await t.throwsAsync(readSource(t, content, 'format: lines'), error);
    t.regex(JSON.stringify(refusedByPython[i]), expected);
  });
}

test('an image is refused as a table, but its lines can be read', async (t) => {
  const content = latin1('\x89PNG\r\n\x1a\n\xf0\xf1\xf2\xf3');
  await t.throwsAsync(readSource(t, content, 'format: csv'), { message: /a PNG image/ });
  t.regex(JSON.stringify(readWithPython([{ content }])), /a PNG image/);
  t.is((await readSource(t, content, 'format: lines')).values.length, 3);
});

test('text that starts like an archive is read', async (t) => {
  const names = ['BZh9', 'PK', 'PAR1', 'Rar!', '7z', 'ORC', 'Obj', 'P*M', ']', 'LZIP', '%PDF-size'];
  const cases = [...names, `${'x'.repeat(257)}ustar`].map((name) => ({
    name,
    content: `${name},n\nx,1\n`,
  }));
  const byPython = readWithPython(cases);
  for (const [i, { name, content }] of cases.entries()) {
    const expected = { records: [{ [name]: 'x', n: '1' }] };
    t.deepEqual(await readWithEngine(t, { content }), expected);
    t.deepEqual(byPython[i], expected);
  }
});

test('raw lines may be an archive when the job says `encoding: bytes`', async (t) => {
  t.deepEqual((await readSource(t, 'BZh61AY&SY\n', 'encoding: bytes')).values, ['BZh61AY&SY']);
});

test('zstd is read with skippable frames and with a long window', async (t) => {
  const frame = zlib.zstdCompressSync(TEXT);
  const skippable = hex('5e2a4d18 03000000 010203');
  // A window of 2 GiB, and one raw block.
  const long = Buffer.concat([hex('28b52ffd 00 a8 790000'), TEXT]);
  const contents = [Buffer.concat([skippable, skippable, frame, skippable]), long];
  const byPython = readWithPython(contents.map((content) => ({ content })));
  for (const [i, content] of contents.entries()) {
    t.deepEqual(await readWithEngine(t, { content }), { records: RECORDS });
    const outcome = byPython[i];
    if ('error' in outcome) t.regex(outcome.error, /zstd, which needs Python 3\.14/);
    else t.deepEqual(outcome.records, RECORDS);
  }
  const message = /tar archive \(inside zstd/;
  await t.throwsAsync(readSource(t, zlib.zstdCompressSync(tar('ustar  '))), { message });
});
