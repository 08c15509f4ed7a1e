/** A task log is trimmed while it is written: what a successor reads of it after a power cut. */
import test from 'ava';
import type { FileSystem } from '../../src/hydfs/index.ts';
import { parseJobFile, planJob, walFileName } from '../../src/job/index.ts';
import { CHECKPOINT_RECORDS } from '../../src/worker/commits/log-commit.ts';
import type { StagedBatch } from '../../src/worker/commits/staged-batch.ts';
import type { TaskContext } from '../../src/worker/tasks/task-context.ts';
import { openOutputs, type TaskOutputs } from '../../src/worker/tasks/task-outputs.ts';
import { kernels } from '../helpers/inline-kernels.ts';
import { microtasks, openFiles, simDisk } from '../hydfs/helpers.ts';

const job = `
name: trim
sources: [{ file: 'hydfs:a' }, { file: 'hydfs:b' }]
stages:
  - { name: pick, type: filter, run: filter, tasks: 1 }
  - { name: last, type: transform, run: x, tasks: 1 }
sink: { file: 'hydfs:out' }
`;
const plan = planJob('j', parseJobFile(job, 'job.yaml', '/'));
const task = { job: 'j', stage: 1, index: 0 };
/** Small enough that a checkpoint's records fill several. */
const segmentBytes = 32 * 1024;
/** Enough for the simulated disk to do all that was asked of it. */
const TURNS = 10_000;

function attempt(fs: FileSystem, epoch: number): Promise<TaskOutputs> {
  const context = {
    plan,
    attempt: { ...task, epoch },
    services: { fs, kernels },
    slots: new Uint16Array(1024),
  } as TaskContext;
  const broken = (error: unknown): void => {
    throw error;
  };
  return openOutputs(context, { progressed: () => {}, broken });
}

/** One tuple that the filter drops, or the end of a producer behind it. */
function filtered(producer: number, lastSeq: number, ended = false): StagedBatch {
  const inputs = [{ producer, fromEpoch: 1, lastSeq, tuples: 1, ended }];
  return {
    ...{ inputs, outputs: [], deaths: [], keep: null },
    ...{ tuplesIn: 1, tuplesOut: 0, filtered: 1 },
  };
}

test('a power cut while a checkpoint is written loses nothing of what the log said before', async (t) => {
  const disk = simDisk();
  const fs = await openFiles(disk.mount(), { segmentBytes });
  const { strategy } = await attempt(fs, 1);
  await strategy.commit(filtered(1, 500, true));
  let seq = 0;
  const commit = (): Promise<void> => strategy.commit(filtered(0, ++seq));
  while (seq < 2 * CHECKPOINT_RECORDS - 2) await commit();
  strategy.progressed();
  await microtasks(TURNS);
  const { trimmedTo } = await fs.stat(walFileName(task));
  t.true(trimmedTo > 0, 'the log is trimmed to its first checkpoint');

  disk.gate = new Promise(() => {}); // no sync ends any more
  for (let i = 0; i < 3; i++) void commit();
  strategy.progressed();
  await microtasks(TURNS);
  disk.crash({ losesUnsynced: true });

  const { recovered } = await attempt(await openFiles(disk.mount(), { segmentBytes }), 2);
  t.deepEqual(recovered.ended, [false, true]);
  t.is(recovered.committedSeqs[1], 500, 'the end of the other producer is known');
  t.true(recovered.committedSeqs[0] >= seq - 3);
});
