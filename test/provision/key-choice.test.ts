import { readdirSync, readFileSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import test from 'ava';
import { isFault } from '../../src/core/index.ts';
import { chooseKey } from '../../src/provision/key-choice.ts';
import { parseKeyFile } from '../../src/transport/index.ts';
import { tmpDir } from '../helpers/tmp-dir.ts';

test('a key is made once, and is private, when the user has named none', async (t) => {
  const usual = join(tmpDir(t), 'config', 'cluster.key');
  const made = await chooseKey({ given: null, usual });
  t.is(made.made, true);
  t.is(statSync(usual).mode & 0o777, 0o600);
  t.notThrows(() => parseKeyFile(readFileSync(usual), usual));
  const again = await chooseKey({ given: null, usual });
  t.is(again.made, false);
  t.deepEqual(again.bytes, made.bytes);
});

test('a key that somebody named is never made', async (t) => {
  const given = join(tmpDir(t), 'absent.key');
  const error = await t.throwsAsync(chooseKey({ given, usual: given }));
  t.true(isFault(error, 'KEY_FILE_UNREADABLE'), String(error));
});

test('commands that start at once get the same complete key', async (t) => {
  const usual = join(tmpDir(t), 'cluster.key');
  const keys = await Promise.all([1, 2, 3, 4].map(() => chooseKey({ given: null, usual })));
  t.is(keys.filter(({ made }) => made).length, 1);
  for (const { bytes } of keys) t.deepEqual(bytes, keys[0].bytes);
  t.deepEqual(readdirSync(dirname(usual)), ['cluster.key']);
});
