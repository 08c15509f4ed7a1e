/** When a retry needs a new run, in a job whose output log has been trimmed after delivery. */
import test, { type ExecutionContext } from 'ava';
import type { FileSystem } from '../../../src/hydfs/index.ts';
import { planJob, type StageSpec } from '../../../src/job/index.ts';
import { reasonToRerun } from '../../../src/job-manager/retry/rerun.ts';
import { openFiles, simDisk } from '../../hydfs/helpers.ts';
import { specOf } from '../../leader/helpers/specs.ts';

async function trimmedFiles(t: ExecutionContext): Promise<FileSystem> {
  const fs = await openFiles(simDisk().mount());
  t.teardown(() => fs.close());
  return Object.assign(fs, {
    stat: async () => ({ length: 80 << 20, trimmedTo: 64 << 20 }),
    entries: () => [],
  });
}

function reason(
  fs: FileSystem,
  stage: Partial<StageSpec>,
  isDone: boolean,
): Promise<string | null> {
  const spec = specOf(1, [1]);
  const plan = planJob('j', { ...spec, stages: [{ ...spec.stages[0], ...stage }] });
  const facts = { letters: [], stages: [1], isOver: isDone, rescaled: new Set<number>() };
  return reasonToRerun(fs, plan, { ...facts, isDone: () => isDone });
}

test('only an operator that has ended can have emitted totals into the trimmed part', async (t) => {
  const fs = await trimmedFiles(t);
  t.is(await reason(fs, {}, false), null);
  t.is(await reason(fs, { protocol: 'none' }, true), null);
  t.is(await reason(fs, {}, true), 'the results of s1 depend on its whole input');
});
