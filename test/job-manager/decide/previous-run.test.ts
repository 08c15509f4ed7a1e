/** The rules for incremental loads into a URL, which `test/outcomes` does not reach. */
import test from 'ava';
import { judgePreviousRun } from '../../../src/job-manager/decide/previous-run.ts';

const TOPIC = 'kafka://broker/loaded';

/** The codes of the obstacles to a load whose previous run has sent results to its topic. */
function refusals(previous, flags = {}) {
  const sink = { file: TOPIC, connector: { kind: 'kafka' }, keep: 'all', again: 'new-files' };
  const spec = { name: 'load', sources: [{ file: 'in' }], stages: [], sink };
  const plan = { spec, role: { kind: 'run', rebuilt: null, discardsWork: false } };
  const run = { plan: { spec }, sinks: [{ sink }], gone: null, reloaded: null, ...previous };
  const permissions = { verb: 'run', ...flags };
  const { obstacles } = judgePreviousRun(plan, run, permissions, { delivered: [TOPIC] });
  return obstacles.map(({ code }) => code);
}

test('a topic gets a loaded file again only with --overwrite', (t) => {
  const finished = { view: { state: 'finished' }, loaded: 'all' };
  const reloading = { ...finished, reloaded: 'in/1.csv' };
  t.deepEqual(refusals(finished), []);
  t.deepEqual(refusals(reloading), ['FILE_LOADED_TWICE']);
  t.deepEqual(refusals(reloading, { restart: true }), ['FILE_LOADED_TWICE']);
  t.deepEqual(refusals(reloading, { overwrite: true }), []);
});

test('a load continues after a partly loaded file only with --restart', (t) => {
  const cancelled = { view: { state: 'cancelled' }, loaded: 'unknown' };
  t.deepEqual(refusals(cancelled), ['LOAD_INCOMPLETE']);
  t.deepEqual(refusals(cancelled, { restart: true }), []);
});

/** The codes of the obstacles to the first known run of a job that upserts into a table with rows. */
function firstRunRefusals(job, flags = {}) {
  const { kind = 'aggregate', sources = [{ file: 'a.log', follow: true }], hasRows = true } = job;
  const connector = { kind: 'sqlite', options: {}, checked: { hasRows } };
  const sink = { file: 'sqlite:o.db/t', connector, keep: 'last', again: 'replace', ...job.sink };
  const stages = [{ name: 'job', part: { of: 'job', inputs: [], details: [{ kind }] } }];
  const plan = {
    spec: { name: 'job', sources, stages, sink },
    role: { kind: 'run', rebuilt: null },
  };
  const { obstacles } = judgePreviousRun(plan, null, { verb: 'run', ...flags }, { delivered: [] });
  return obstacles.map(({ code }) => code);
}

test('a followed job with state upserts over rows of an unknown run only with consent', (t) => {
  const log = { file: 'a.log', follow: true };
  const refused = ['LOAD_HISTORY_UNKNOWN'];
  t.deepEqual(firstRunRefusals({}), refused);
  t.deepEqual(firstRunRefusals({ kind: 'join', sources: [log, log] }), refused);
  for (const flag of ['restart', 'overwrite', 'replaceRows'])
    t.deepEqual(firstRunRefusals({}, { [flag]: true }), []);
  const allowed = [
    { hasRows: false },
    { kind: 'transform' },
    { kind: 'join', sources: [log, { file: 'shops.csv' }] },
    { sources: [{ file: 'a.log' }] },
    { sink: { apply: true } },
    { sink: { again: 'append' } },
  ];
  for (const job of allowed) t.deepEqual(firstRunRefusals(job), [], JSON.stringify(job));
});
