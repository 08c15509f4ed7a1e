import test from 'ava';
import { seededRandom } from '../../src/core/index.ts';
import { consumerTasks } from '../../src/job/index.ts';
import { encodeBinaryBlock, encodeMessage, MessageKind } from '../../src/tuples/index.ts';
import { Findings } from '../../src/verify/findings.ts';
import { PartitionCheck } from '../../src/verify/partition-check.ts';
import { storedRecordState } from '../../src/worker/commits/recovered-task.ts';
import { noCounts } from '../../src/worker/counts.ts';
import { firstSlots } from '../../src/worker/index.ts';
import { graphJob } from '../sim/graph-jobs.ts';

test('a record for a keyed part must go to the task that owns its slot', (t) => {
  const about = { id: 'job', destination: 'out', follow: false, isFormat3: false, tasksMax: 0 };
  const { plan } = graphJob(seededRandom(1), { ...about, shape: 'join' });
  const owners = firstSlots(plan, consumerTasks(plan, 1)[0].stage);
  const isRefuted = (slot: number): boolean => {
    const slots = Uint16Array.of(owners.indexOf(0), slot);
    const block = encodeBinaryBlock(
      [encodeMessage({ kind: MessageKind.records, size: 2, slots })],
      2,
    );
    const state = storedRecordState({
      acked: [],
      deadAcked: 0,
      counts: noCounts,
      ended: [],
      full: null,
    });
    const outputs = [{ consumer: 0, firstSeq: 1, count: 2, block }];
    const findings = new Findings();
    const check = new PartitionCheck(findings, plan, { job: plan.id, stage: 1, index: 0 });
    check.take({ kind: 'batch', inputs: [], outputs, dead: [], keep: [], state });
    return findings.isRefuted('outputs');
  };
  t.true(owners.includes(1), 'the part has several tasks');
  t.deepEqual([owners.lastIndexOf(0), owners.indexOf(1)].map(isRefuted), [false, true]);
});
