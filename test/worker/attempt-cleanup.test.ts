/** A failure while one attempt of a task is cleaned up must not keep the next from starting. */
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { join } from 'node:path';
import test from 'ava';
import { seededRandom, silentLog, systemClock } from '../../src/core/index.ts';
import type { FileSystem } from '../../src/hydfs/index.ts';
import { planJob } from '../../src/job/index.ts';
import { KernelPool } from '../../src/kernels/index.ts';
import type { Connection, Transport } from '../../src/transport/index.ts';
import { Worker } from '../../src/worker/index.ts';
import type { TaskContext } from '../../src/worker/tasks/task-context.ts';
import { TaskLife } from '../../src/worker/tasks/task-life.ts';
import { until } from '../helpers/poll.ts';
import { tmpDir } from '../helpers/tmp-dir.ts';
import { specOf } from '../leader/helpers/specs.ts';

const spec = specOf(1, [1]);
const task = { job: 'j', stage: 1, index: 0 };

test.serial('an attempt stops although one of its resources cannot be released', async (t) => {
  const attempt = { ...task, epoch: 1 };
  const context = { plan: planJob('j', spec), attempt, log: silentLog, changed: () => {} };
  const life = new TaskLife(context as TaskContext);
  const released: string[] = [];
  life.own(() => void released.push('first'));
  life.own(() => Promise.reject(new Error('cannot release')));
  life.own(() => void released.push('last'));
  await life.stop();
  t.deepEqual(released, ['last', 'first']);
});

test.serial('the next attempt starts although the task log cannot be closed', async (t) => {
  const logPath = join(tmpDir(t), 'task.log');
  let starts = 0;
  const worker = new Worker({
    fs: { openWriter: () => new Promise(() => {}) } as Partial<FileSystem> as FileSystem,
    kernels: new KernelPool({ threads: 0, log: silentLog }),
    transport: {} as Transport,
    clock: systemClock,
    random: seededRandom(1),
    log: silentLog,
    resolveOperator: () => {
      starts += 1;
      return new Promise(() => {});
    },
    taskLogPath: () => logPath,
    groupsFile: '',
    node: 'n',
  });
  t.teardown(() => worker.close());

  // NFS reports a failed write only when the file is closed.
  const { closeSync } = fs;
  let failures = 0;
  fs.closeSync = (fd) => {
    const isLog = fs.fstatSync(fd).ino === fs.statSync(logPath, { throwIfNoEntry: false })?.ino;
    closeSync(fd);
    if (!isLog) return;
    failures += 1;
    throw new Error('EDQUOT: disk quota exceeded, close');
  };
  syncBuiltinESMExports();
  t.teardown(() => {
    fs.closeSync = closeSync;
    syncBuiltinESMExports();
  });

  const orders = worker.receiverFor({ send: () => {} } as Partial<Connection> as Connection);
  const order = { ...task, term: 1, spec, routes: [], slots: null, slotsVersion: 0 };
  for (const epoch of [1, 2, 3]) {
    orders.receive({ kind: 'task-start', ...order, epoch });
    await until(() => starts === epoch, { what: `attempt ${epoch} to start` });
  }
  t.is(failures, 2);
});
