import test from 'ava';
import { fault, seededRandom, silentLog, systemClock } from '../../src/core/index.ts';
import { parseJobFile } from '../../src/job/index.ts';
import { KernelPool } from '../../src/kernels/index.ts';
import { Worker } from '../../src/worker/index.ts';
import { until } from '../helpers/poll.ts';

const job = `
name: copy
sources: [{ file: 'hydfs:in' }]
stages: [{ name: same, type: transform, run: identity }]
sink: { file: 'hydfs:out' }
`;

test('a failed task is reported only after its node has checked the disk', async (t) => {
  const full = () => Promise.reject(fault('DISK_FULL', { path: 'data' }));
  const checks = [];
  const worker = new Worker({
    fs: { openWriter: full },
    kernels: new KernelPool({ threads: 0, log: silentLog }),
    clock: systemClock,
    random: seededRandom(1),
    log: silentLog,
    resolveOperator: full,
    taskLogPath: () => '',
    checkDisk: () => new Promise((resolve) => checks.push(resolve)),
  });
  t.teardown(() => worker.close());
  const states = [];
  const leader = worker.receiverFor({ send: ({ state }) => states.push(state) });
  const attempt = { job: 'j', stage: 1, index: 0, epoch: 1 };
  const spec = parseJobFile(job, 'job.yaml', '/');
  leader.receive({ kind: 'task-start', term: 1, ...attempt, spec, routes: [], slots: null });
  await until(() => checks.length > 0 || states.includes('failed'), { what: 'the failure' });
  t.false(states.includes('failed'));
  checks[0]();
  await until(() => states.includes('failed'), { what: 'its report' });
});
