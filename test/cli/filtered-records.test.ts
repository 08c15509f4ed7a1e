import test from 'ava';
import { filteredOut } from '../../src/cli/filtered-records.ts';

const source = { name: 'source', kind: 'source', counts: { out: 12_000 } };

function filter(input: number, filtered: number) {
  return {
    name: `drops-${filtered}`,
    kind: 'filter',
    from: [input],
    counts: { filtered },
  };
}

test('a record that another branch may keep is not filtered out', (t) => {
  t.is(filteredOut([source, filter(0, 5), filter(1, 7)]), 12);
  t.is(filteredOut([source, filter(0, 11_998), filter(0, 0)]), 0);
  t.is(filteredOut([source, filter(0, 5), filter(1, 7), filter(1, 8), filter(3, 9)]), 5);
  const apart = [filter(0, 5), filter(0, 7)].map((stage) => ({ ...stage, sourceRecords: 6000 }));
  t.is(filteredOut([source, ...apart]), 12);
});
