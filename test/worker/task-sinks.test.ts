/** When the tasks of a writing stage deliver, and when they call a removed sink drained. */
import test, { type ExecutionContext } from 'ava';
import { present, seededRandom, silentLog } from '../../src/core/index.ts';
import { lengthOf } from '../../src/hydfs/index.ts';
import {
  drainedFileName,
  type JobSpec,
  outputFileName,
  planJob,
  type SinkSpec,
  sinkAt,
  writersOf,
  writtenBy,
} from '../../src/job/index.ts';
import { openTaskSink } from '../../src/worker/delivery/removed-sink.ts';
import type { TaskSink } from '../../src/worker/delivery/task-sink.ts';
import type { TaskContext } from '../../src/worker/tasks/task-context.ts';
import { openFiles, simDisk } from '../hydfs/helpers.ts';
import { specOf } from '../leader/helpers/specs.ts';
import { SimProcess, SimTime } from '../sim/hydfs-time.ts';
import { SimSystem, withSystem, withTakeover } from '../sim/worker-system.ts';

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
const ONE_WRITER = { writers: { count: 1 } };
const TO_FILE: JobSpec = { ...specOf(1, [2]), names: 'hydfs' };
/** Each of its two tasks is a writer. */
const TO_SYSTEM = withSystem(planJob('job', TO_FILE)).spec;

function withSink(spec: JobSpec, sink: Partial<SinkSpec>): JobSpec {
  return { ...spec, sink: { ...spec.sink, ...sink } };
}

function withRemovedSink({ sink, ...spec }: JobSpec): JobSpec {
  const removed = { name: 'old', stage: spec.stages[0].name, removed: { hasControls: false } };
  return { ...spec, sinks: [{ ...sink, ...removed }] } as JobSpec;
}

/** The tasks of a job in simulated time. Their system collects results for `waitMs`. */
async function startJob(t: ExecutionContext, spec: JobSpec, waitMs = 0) {
  const time = new SimTime();
  const { clock } = new SimProcess(time, 'node');
  const system = new SimSystem(time, seededRandom(1), { hasOutages: false, waitMs });
  t.teardown(system.register());
  const fs = await openFiles(simDisk().mount());
  const plan = planJob('job', spec);
  const output = sinkAt(plan, spec.stages.length);
  for (const writer of writersOf(output)) await fs.create(outputFileName(writer));
  const events = { progressed: () => {}, broken: (error: unknown) => time.broken(error) };
  return {
    time,
    system,
    isDrained: async () => (await lengthOf(fs, drainedFileName(output))) !== null,
    emit: (task: number, result: string) =>
      fs.append(outputFileName(writtenBy(output, task)), Buffer.from(`${result}\n`)),
    async open(stage: number, index: number): Promise<TaskSink> {
      const attempt = { job: plan.id, stage, index, epoch: 1 };
      const context = { plan, attempt, services: { fs, clock }, log: silentLog, waitsFor() {} };
      const sink = await openTaskSink(context as TaskContext, events);
      return present(sink, 'the task has work for its sink');
    },
  };
}

for (const [kind, spec] of [
  ['file', TO_FILE],
  ['system', withSink(TO_SYSTEM, ONE_WRITER)],
] as const) {
  test.serial(
    `a removed ${kind} is drained only when all tasks of its log have ended`,
    async (t) => {
      const { time, open, isDrained } = await startJob(t, withRemovedSink(spec));
      const end = async (index: number): Promise<boolean> => {
        const task = await open(1, index);
        return task.end({}) || time.until(() => task.end({}), MINUTE_MS);
      };
      t.true(await end(1));
      t.false(await isDrained());
      t.true(await end(0));
      t.true(await isDrained());
    },
  );
}

for (const [kind, spec] of [
  ['a shared log', withSink(TO_SYSTEM, ONE_WRITER)],
  ['logs of their own', TO_SYSTEM],
] as const) {
  test.serial(`a savepoint does not wait for the batches of tasks with ${kind}`, async (t) => {
    const { time, system, open, emit } = await startJob(t, spec, HOUR_MS);
    const tasks = [await open(1, 0), await open(1, 1)];
    const hold = (isHeld: boolean): void => {
      for (const task of tasks) task.hold?.(isHeld);
    };
    await emit(0, 'a');
    await emit(1, 'b');
    await time.run(MINUTE_MS);
    t.is(system.lines.length, 0);

    hold(true);
    await time.run(MINUTE_MS);
    t.deepEqual(system.lines.toSorted(), ['a', 'b']);

    hold(false);
    await emit(1, 'c');
    await time.run(MINUTE_MS);
    t.is(system.lines.length, 2, 'batches collect results again');
  });
}

test.serial(
  'a task that takes a sink over starts when its former writers have delivered',
  async (t) => {
    const { time, system, open, emit } = await startJob(t, withTakeover(TO_SYSTEM));
    await emit(1, 'earlier');
    const successor = await open(2, 0);
    let isReady = false;
    void successor.ready?.().then(() => {
      isReady = true;
    });
    t.false(await time.until(() => isReady, MINUTE_MS));
    await open(1, 1);
    t.true(await time.until(() => isReady, MINUTE_MS));
    t.deepEqual(system.lines, ['earlier']);
  },
);
