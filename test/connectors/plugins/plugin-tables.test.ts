import test from 'ava';
import { ALL_ROWS, type SinkSpec } from '../../../src/job/index.ts';
import { isNewTable } from '../../../src/job/wider-types.ts';

test("a rebuild with wider types does not count on deleting some rows of a plug-in's table", (t) => {
  const plugin = { options: {}, releases: false };
  const connector = { kind: 'plugin', options: {}, traits: { holds: 'rows' }, plugin };
  const sink = { file: 'store://out.db', replacesRows: ALL_ROWS } as SinkSpec;
  t.false(isNewTable({ ...sink, connector } as SinkSpec));
  t.true(isNewTable({ ...sink, file: 'sqlite:out.db/results' }));
});
