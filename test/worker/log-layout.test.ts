import test from 'ava';
import type { WalRecord } from '../../src/kernels/index.ts';
import { inPresentLayout } from '../../src/worker/commits/log-layout.ts';
import {
  type RecordState,
  RecoveredTask,
  storedRecordState,
} from '../../src/worker/commits/recovered-task.ts';
import { noCounts } from '../../src/worker/counts.ts';

function record(inputs: WalRecord['inputs'], state: Partial<RecordState>): WalRecord {
  const blank = { acked: [], deadAcked: 0, counts: noCounts, ended: [], full: null };
  return {
    kind: 'batch',
    inputs,
    outputs: [],
    dead: [],
    keep: [],
    state: storedRecordState({ ...blank, ...state }),
  };
}

test('retried dead letters keep their progress while two edits add a source each', (t) => {
  const spec = {
    sources: [{}, {}, {}],
    stages: [{ name: 'script', from: [] }],
    editedGraph: {
      revision: 2,
      firstSources: 1,
      formerWriters: [],
      removedStages: [],
      groupWriters: [],
    },
  };
  const layout = { sources: 2, hasLeftSink: false };
  const log = [
    record([], { full: { committedSeqs: [50, 3], ended: [false, false], placed: [] } }),
    record([{ producer: 1, seq: 4 }], { ended: [1] }),
    record([{ producer: 1, seq: 20 }], { layout }),
  ];
  const task = new RecoveredTask({ producers: 4, ports: 1, from: 0 });
  for (const [offset, entry] of log.entries()) task.fold(inPresentLayout(entry, spec, 1), offset);
  t.like(task, { committedSeqs: [50, 20, 0, 4], ended: [false, false, false, true] });
});
