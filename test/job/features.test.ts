import test from 'ava';
import {
  decodeJobSpec,
  FIRST_RELEASE_FEATURES,
  type JobSpec,
  missingFeatures,
  SECOND_RELEASE_FEATURES,
  supportedFeatures,
  TASK_LOG_FEATURE,
  usedFeatures,
  withPythonApi,
} from '../../src/job/index.ts';

function stored({ source = {}, stage = {}, sink = {} } = {}): JobSpec {
  return decodeJobSpec({
    name: 'j',
    baseDir: '/jobs',
    sources: [{ file: 'in', ...source }],
    stages: [{ name: 's', type: 'filter', run: 'f.py', deadlineMs: 1000, ...stage }],
    sink: { file: 'out', ...sink },
  });
}

test('a new field has a default that is not stored, so old jobs need no new feature', (t) => {
  const used = usedFeatures(stored({ stage: { env: { A: 'b' }, args: ['c'] } }));
  t.deepEqual(missingFeatures(used, FIRST_RELEASE_FEATURES), [TASK_LOG_FEATURE]);
  t.deepEqual(missingFeatures(used, SECOND_RELEASE_FEATURES), []);
});

test('fields and enum values that a job sets are features', (t) => {
  const source = { format: 'csv', began: { inode: 1, size: 2, modifiedMs: 3 } };
  const spec = stored({ source, stage: { keyBy: 'k', protocol: 'text' }, sink: { keep: 'last' } });
  t.deepEqual(missingFeatures(usedFeatures(spec), FIRST_RELEASE_FEATURES).sort(), [
    'sink.keep',
    'sources.began',
    'sources.format',
    'stages.keyBy',
    'stages.protocol=text',
    TASK_LOG_FEATURE,
  ]);
  t.deepEqual(missingFeatures(usedFeatures(spec), SECOND_RELEASE_FEATURES), []);
});

test('a new Python stream needs this release, and a stored one does not', (t) => {
  const missing = (spec: JobSpec): string[] =>
    missingFeatures(usedFeatures(spec), SECOND_RELEASE_FEATURES);
  const stream = stored({ stage: { protocol: 'batch' } });
  t.deepEqual(missing(stream), []);
  t.deepEqual(missing(withPythonApi(stream)), ['pythonApi']);
  t.true(usedFeatures(withPythonApi(stream)).includes('pythonApi=8'));
  t.deepEqual(missing(withPythonApi(stored())), []);
});

test('a job that holds its results runs only on nodes that know the message for that', (t) => {
  t.false(usedFeatures(stored()).includes('sources.isReread'));
  t.true(usedFeatures(stored({ source: { isReread: true } })).includes('sources.isReread'));
});

test('this release supports every feature of the earlier ones', (t) => {
  t.deepEqual(missingFeatures(SECOND_RELEASE_FEATURES, [...supportedFeatures()]), []);
});
