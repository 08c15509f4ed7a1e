/** The rules for files that `test/outcomes` does not reach: job files, HyDFS and changed lengths. */
import test from 'ava';
import { judgeOutputFiles } from '../../../src/job-manager/decide/output-files.ts';
import { judgeRestoredSinks } from '../../../src/job-manager/decide/restored-sinks.ts';

const FOUND = { length: 10, endsLine: true };
const CONTENT = { found: FOUND, isCopy: false, remaining: null };
const DIRECT = { file: 'hydfs:out' };
const PUBLISHED = { file: 'hydfs:out', columns: ['k'] };
const SAVED_FILE = { kind: 'file', bytes: 10, createdBy: 'first' };
const CARRIED = { kind: 'log' };

function factsOf({ sink, known, newest, newestId = 'saved', saved }) {
  const defaults = { file: 'out', format: 'value', columns: [], keep: 'all', again: 'fail' };
  const spec = {
    name: 'q',
    baseDir: '/job',
    names: 'local',
    sources: [],
    stages: [],
    sink: { ...defaults, ...sink },
  };
  return {
    definition: spec,
    opened: { job: { spec }, newest: { plan: { id: newestId, spec }, left: null, ...newest } },
    savepoint: { plan: { id: 'saved', spec }, header: { sinks: [saved] } },
    outputs: [{ found: FOUND, content: CONTENT, failedRun: null, ...known }],
  };
}

/** An accepted file ends in the question whether it can be written, which says what becomes of its content. */
function describe(verdict) {
  if (Array.isArray(verdict)) return `continue the file of ${verdict[0].createdBy}`;
  if (verdict.kind !== 'inspect') return (verdict.obstacles ?? verdict.refusals)[0].code;
  if (verdict.fact !== 'destination') return `ask for ${verdict.fact}`;
  const { earlier, choice } = verdict;
  return choice.dropped ? `${earlier.kind}, dropping ${choice.dropped}` : earlier.kind;
}

function started(setup, flags = {}) {
  const role = { kind: 'run', rebuilt: null, discardsWork: false };
  return describe(judgeOutputFiles(factsOf(setup), { verb: 'run', ...flags }, role));
}

function restored(setup, flags = {}) {
  return describe(judgeRestoredSinks(factsOf(setup), { verb: 'run', ...flags }));
}

test('a job file treats an existing output as `again` says, unless --overwrite is set', (t) => {
  const newest = { isComplete: true };
  const sink = { again: 'append' };
  t.is(started({ newest }), 'DESTINATION_EXISTS');
  t.is(started({ newest, sink }), 'append');
  t.is(started({ newest, sink }, { overwrite: true }), 'replace');
  t.is(started({ sink }), 'append, dropping newest');
});

test('the file of a cancelled or fruitless run is reused without permission', (t) => {
  const content = { ...CONTENT, remaining: { kind: 'none' } };
  const cancelled = { sink: PUBLISHED, newest: { isCancelled: true } };
  t.is(
    started({ ...cancelled, known: { content, hasOnlyRowsOfWriter: true } }),
    'none, dropping newest',
  );
  t.is(started({ ...cancelled, known: { hasOnlyRowsOfWriter: false } }), 'DESTINATION_EXISTS');
  t.is(started({ known: { content, failedRun: { id: 'other' } } }), 'none, dropping failed');
});

test('the rebuild of a restored job inherits its right to replace a file', (t) => {
  const after = (kind) =>
    started({ newest: { isRebuiltRestore: true }, known: { foundByWriter: { kind } } });
  t.is(after('replace'), 'replace, dropping newest');
  t.is(after('none'), 'DESTINATION_EXISTS');
});

test('a restore continues a file only if it has the saved length', (t) => {
  t.is(restored({ saved: SAVED_FILE }, { overwrite: true }), 'append');
  for (const bytes of [9, 11]) {
    const saved = { kind: 'file', bytes };
    t.is(restored({ saved }), 'SAVEPOINT_MISMATCH');
    t.is(restored({ saved }, { overwrite: true }), 'replace');
  }
});

test('restored tasks append only to the HyDFS file that the savepoint describes', (t) => {
  const setup = { sink: DIRECT, saved: SAVED_FILE };
  t.is(restored({ ...setup, known: { isSavedFile: true } }), 'continue the file of first');
  t.is(restored({ ...setup, known: { isSavedFile: false } }), 'DESTINATION_OCCUPIED');
});

test('saved results replace a local file only if no later run exists', (t) => {
  t.is(restored({ saved: CARRIED }), 'replace');
  t.is(restored({ saved: CARRIED, newestId: 'later' }), 'DESTINATION_OCCUPIED');
});

test('saved results replace only what an unfinished run has written to HyDFS', (t) => {
  const unfinished = {
    isCompletedByWriter: false,
    isCreatedByWriter: true,
    foundByWriter: { kind: 'none' },
  };
  const setup = { sink: PUBLISHED, saved: CARRIED, newestId: 'later' };
  const given = (known) => restored({ ...setup, known: { ...unfinished, ...known } });
  t.is(given({}), 'replace');
  t.is(given({ foundByWriter: { kind: 'append' } }), 'append, dropping newest');
  t.is(given({ isCompletedByWriter: true }), 'DESTINATION_OCCUPIED');
  t.is(given({ isCreatedByWriter: false }), 'DESTINATION_OCCUPIED');
});
