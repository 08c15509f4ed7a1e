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
