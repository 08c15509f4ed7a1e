/** A source task on its own, over the HyDFS file `in`, with one consumer that the test plays. */
import type { ExecutionContext } from 'ava';
import { type Clock, seededRandom, silentLog } from '../../src/core/index.ts';
import { type FileSystem, LocalFileSystem } from '../../src/hydfs/index.ts';
import { type JobSpec, parseJobFile, planJob } from '../../src/job/index.ts';
import { decodeRecord, KernelPool } from '../../src/kernels/index.ts';
import { nodeDisk } from '../../src/storage/index.ts';
import { evenSlots } from '../../src/tuples/index.ts';
import type { ChannelPort } from '../../src/worker/channels/output-port.ts';
import type { SourceState } from '../../src/worker/sources/source-state.ts';
import { SourceTask } from '../../src/worker/sources/source-task.ts';
import { TaskDiagnostics } from '../../src/worker/tasks/task-diagnostics.ts';
import { tmpDir } from '../helpers/tmp-dir.ts';
import { stillClock } from '../hydfs/helpers.ts';

/** Bytes that the consumer takes without having acknowledged any. */
export const CREDIT = 1024 * 1024;

export const job = `
name: end
sources: [{ file: 'hydfs:in' }]
stages: [{ name: same, type: transform, run: identity }]
sink: { file: 'hydfs:out' }
`;

interface SourceOptions {
  /** the job file */
  readonly text?: string;
  /** the job, in place of `text` */
  readonly spec?: JobSpec;
  readonly clock?: Clock;
  readonly epoch?: number;
}

/** A source task over the file `in`, and the only port it has. */
export async function startSource(
  fs: FileSystem,
  {
    text = job,
    spec = parseJobFile(text, 'job.yaml', '/'),
    clock = stillClock,
    epoch = 1,
  }: SourceOptions = {},
): Promise<[SourceTask, ChannelPort]> {
  const connected = Promise.withResolvers<ChannelPort>();
  const task = new SourceTask({
    plan: planJob('j', spec),
    attempt: { job: 'j', stage: 0, index: 0, epoch },
    services: {
      fs,
      kernels: new KernelPool({ threads: 0, log: silentLog }),
      clock,
      random: seededRandom(1),
      log: silentLog,
      resolveOperator: () => Promise.reject(new Error('a source has no operator')),
      taskLogPath: () => '',
      groupsFile: '',
      node: 'n',
    },
    log: silentLog,
    diagnostics: new TaskDiagnostics({
      path: '',
      task: 'j/source[0]',
      epoch,
      node: 'n',
      outputs: 'none',
      sources: ['in'],
      clock: stillClock,
      logger: silentLog,
    }),
    slots: evenSlots(1, 1).tasks,
    connect: (port) => connected.resolve(port),
    disconnect: () => {},
    changed: () => {},
  });
  void task.start();
  return [task, await connected.promise];
}

export async function filesWith(
  t: ExecutionContext,
  text: string | Uint8Array,
): Promise<LocalFileSystem> {
  const files = await LocalFileSystem.open({
    disk: nodeDisk,
    root: tmpDir(t),
    clock: stillClock,
    log: silentLog,
    sync: 'os',
  });
  t.teardown(() => files.close());
  await files.create('in');
  await files.append('in', Buffer.from(text as string));
  return files;
}

/** What the task has logged, oldest first; older records may have been trimmed. */
export async function sourceStates(files: FileSystem): Promise<SourceState[]> {
  const states: SourceState[] = [];
  for await (const entry of files.entries('jobs/j/wal/0-0')) {
    if (entry.kind !== 'append') continue;
    states.push(decodeRecord(entry.data).state as SourceState);
  }
  return states;
}
