import test from 'ava';
import { recordsFiltered } from '../../src/job/index.ts';

/** The task's own `filtered` is the sum over its batches, and includes the marks. */
const counts = { in: 110, marks: 10, out: 25, dead: 5, filtered: 80 };

function step(kind: string, input = 'source') {
  return { name: kind, kind, inputs: [input] };
}

function python(details: object[], part = {}) {
  return { protocol: 'batch', from: [], part: { of: 'file', details, outputs: [{}], ...part } };
}

function filteredByLast(stages: object[], more = {}, job = {}): number | null {
  return recordsFiltered({ stages, ...job }, stages.length, { ...counts, ...more });
}

test('a chain of steps has filtered the records that neither left nor failed', (t) => {
  const chain = python([step('filter'), step('unique', 'filter')]);
  t.is(filteredByLast([chain]), 70);
  t.is(filteredByLast([chain], { out: 3, sentMarks: 2, sentPacked: 24 }), 70);
  t.is(filteredByLast([python([]), chain]), 70);
});

test('the count is unknown if records may be repeated, combined or delayed', (t) => {
  const filter = [step('filter')];
  t.is(filteredByLast([python(filter)], { unmatched: 1 }), null);
  t.is(filteredByLast([python(filter, { outputs: [{}, {}] })]), null);
  t.is(filteredByLast([python([...filter, step('union')])]), null);
  t.is(filteredByLast([python([], { mode: 'keyed' }), python(filter)]), null);
  t.is(filteredByLast([python(filter)], {}, { editedGraph: {} }), null);
  for (const kind of ['aggregate', 'batch', 'join', 'process', 'timed'])
    t.is(filteredByLast([python([step(kind)])]), null, kind);
});

test('a query of an earlier release, which reported nothing, is judged by its plan', (t) => {
  const job = (name: string) => ({ queries: [{ of: 'file', plan: { operators: [{ name }] } }] });
  t.is(filteredByLast([python([step('sql')])], {}, job('select')), 70);
  t.is(filteredByLast([python([step('sql')])], {}, job('aggregate')), null);
});

test('other operators count if they answer each record by itself', (t) => {
  t.is(filteredByLast([{ protocol: 'lines', type: 'transform' }]), 80);
  t.is(filteredByLast([{ protocol: 'lines', type: 'aggregate' }]), null);
  t.is(filteredByLast([{ protocol: 'text', type: 'filter' }]), 80);
  t.is(filteredByLast([{ protocol: 'text', type: 'transform' }]), null);
  t.is(filteredByLast([{ protocol: 'none', type: 'filter' }]), 0);
});
