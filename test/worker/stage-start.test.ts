import { join } from 'node:path';
import test from 'ava';
import { fault, seededRandom, silentLog, systemClock } from '../../src/core/index.ts';
import { type FileSystem, LocalFileSystem } from '../../src/hydfs/index.ts';
import { parseJobFile, planJob, replayFileName } from '../../src/job/index.ts';
import { KernelPool } from '../../src/kernels/index.ts';
import type { OperatorCommand } from '../../src/operator/index.ts';
import { nodeDisk } from '../../src/storage/index.ts';
import { evenSlots } from '../../src/tuples/index.ts';
import { StageTask } from '../../src/worker/tasks/stage-task.ts';
import type { TaskContext } from '../../src/worker/tasks/task-context.ts';
import { TaskDiagnostics } from '../../src/worker/tasks/task-diagnostics.ts';
import { until } from '../helpers/poll.ts';
import { tmpDir } from '../helpers/tmp-dir.ts';
import { stillClock } from '../hydfs/helpers.ts';

const job = `
name: start
sources: [{ file: 'hydfs:in' }]
stages:
  - { name: same, type: transform, run: identity }
  - { name: last, type: transform, run: identity }
sink: { file: 'hydfs:out' }
`;

const counting = `
name: start
sources: [{ file: 'hydfs:in' }]
stages: [{ name: count, type: aggregate, run: cat }]
sink: { file: 'hydfs:out' }
`;

/** The first task of stage 1. */
function startTask(
  text: string,
  services: Pick<TaskContext['services'], 'fs' | 'resolveOperator' | 'groupsFile'>,
): StageTask {
  const task = new StageTask({
    plan: planJob('j', parseJobFile(text, 'job.yaml', '/')),
    attempt: { job: 'j', stage: 1, index: 0, epoch: 1 },
    services: {
      ...services,
      kernels: new KernelPool({ threads: 0, log: silentLog }),
      clock: stillClock,
      random: seededRandom(1),
      log: silentLog,
      taskLogPath: () => '',
      node: 'n',
    },
    log: silentLog,
    diagnostics: new TaskDiagnostics({
      path: '',
      task: 'j/same[0]',
      epoch: 1,
      node: 'n',
      outputs: 'none',
      sources: ['in'],
      clock: stillClock,
      logger: silentLog,
    }),
    slots: evenSlots(1, 1).tasks,
    connect: () => {},
    disconnect: () => {},
    changed: () => {},
  });
  void task.start();
  return task;
}

test('a task looks for its operator while its log is being opened', async (t) => {
  const asked = Promise.withResolvers<void>();
  const opening = Promise.withResolvers<void>();
  const openWriter = (): Promise<never> => {
    opening.resolve();
    return new Promise(() => {});
  };
  const task = startTask(job, {
    fs: { openWriter } as Partial<FileSystem> as FileSystem,
    groupsFile: '',
    resolveOperator: () => {
      asked.resolve();
      return Promise.reject<OperatorCommand>(new Error('there is none'));
    },
  });
  await Promise.all([opening.promise, asked.promise]);
  t.is(task.state, 'recovering', 'that there is none is told when it is needed');
  await task.stop();
});

test('a task whose state cannot be read fails by what passes, and not by its operator', async (t) => {
  const base = { disk: nodeDisk, clock: systemClock, random: seededRandom(1), log: silentLog };
  const files = await LocalFileSystem.open({ ...base, root: tmpDir(t), sync: 'os' });
  const entries: FileSystem['entries'] = async function* (name, options) {
    if (name === replayFileName({ job: 'j', stage: 1, index: 0 })) {
      throw fault('FILES_UNREACHABLE', { name, seconds: 30, reason: 'nobody answers' });
    }
    yield* files.entries(name, options);
  };
  const fs = new Proxy<FileSystem>(files, {
    get(target, member) {
      if (member === 'entries') return entries;
      const value: unknown = Reflect.get(target, member);
      return typeof value === 'function' ? value.bind(target) : value;
    },
  });
  const command = { argv: ['cat'], protocol: 'lines', kind: 'exec', shim: false } as const;
  const task = startTask(counting, {
    fs,
    groupsFile: join(tmpDir(t), 'groups'),
    resolveOperator: async () => ({ ...command, cwd: '/', env: { PATH: '/usr/bin:/bin' } }),
  });
  await until(() => task.state === 'failed', { what: 'its end' });
  t.is(task.fault?.code, 'FILES_UNREACHABLE');
  await task.stop();
  await files.close();
});
