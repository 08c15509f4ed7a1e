/** What the files of a job are called in a cluster. */
import test from 'ava';
import { locate } from '../../src/connectors/index.ts';
import { clusterSpec, type JobSpec } from '../../src/job/index.ts';
import { specOf } from '../leader/helpers/specs.ts';

function reading(...files: string[]): JobSpec {
  const spec = specOf(1, [1]);
  return { ...spec, sources: files.map((file) => ({ ...spec.sources[0], file })) };
}

test('in a cluster a plain name and one with hydfs: are the same file, locally they are not', (t) => {
  const spec = reading('in/a.csv');
  t.deepEqual(locate(spec, 'in/a.csv'), { kind: 'local', path: '/jobs/in/a.csv' });
  const stored = clusterSpec(spec);
  t.deepEqual(locate(stored, 'in/a.csv'), { kind: 'hydfs', name: 'in/a.csv' });
  t.deepEqual(locate(stored, 'hydfs:in/a.csv'), { kind: 'hydfs', name: 'in/a.csv' });
  t.deepEqual(clusterSpec(stored), stored);
  t.is(stored.sources[0].file, 'in/a.csv', 'keys of tuples begin with what was written');
});

test('a sink that can only be a path is refused in a cluster, and such a source is left to be uploaded', (t) => {
  for (const path of ['/data/a.csv', './a.csv', '../a.csv', 'a//b']) {
    t.is(clusterSpec(reading(path)).sources[0].file, path);
    const spec = reading('a');
    const sink = { ...spec.sink, file: path };
    t.throws(() => clusterSpec({ ...spec, sink }), { code: 'PATH_IN_CLUSTER' });
  }
});

test('a source that is given under both of its spellings is refused', (t) => {
  t.throws(() => clusterSpec(reading('a.csv', 'hydfs:a.csv')), { code: 'SOURCE_REPEATED' });
});
