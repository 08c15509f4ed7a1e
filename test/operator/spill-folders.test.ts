import { mkdirSync, readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { removeSpillFolders } from '../../src/operator/index.ts';
import { tmpDir } from '../helpers/tmp-dir.ts';

test('the spill folders of a process are removed, unless their parent is gone already', (t) => {
  const parent = join(tmpDir(t), 'data');
  for (const name of ['sql-spill-7-a', 'sql-spill-8-a'])
    mkdirSync(join(parent, name), { recursive: true });
  removeSpillFolders(parent, 7);
  t.deepEqual(readdirSync(parent), ['sql-spill-8-a']);
  rmSync(parent, { recursive: true });
  t.notThrows(() => removeSpillFolders(parent, 8));
});
