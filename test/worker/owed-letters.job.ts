/** Dead letters that a task owes to the job's file when it dies, and takes inputs in again. */
import test, { type ExecutionContext } from 'ava';
import { seededRandom, silentLog } from '../../src/core/index.ts';
import { type FileSystem, LocalFileSystem } from '../../src/hydfs/index.ts';
import { deadLettersFileName, parseJobFile, planJob, TaskRetries } from '../../src/job/index.ts';
import { nodeDisk } from '../../src/storage/index.ts';
import type { TaskContext } from '../../src/worker/tasks/task-context.ts';
import { openOutputs } from '../../src/worker/tasks/task-outputs.ts';
import { Workshop } from '../crash/program.ts';
import { kernels } from '../helpers/inline-kernels.ts';
import { tmpDir } from '../helpers/tmp-dir.ts';
import { stillClock } from '../hydfs/helpers.ts';

const job = `
name: letters
sources: [{ file: 'hydfs:in' }]
stages: [{ name: count, type: aggregate, run: count_by_key, tasks: 1 }]
sink: { file: 'hydfs:out' }
`;
const plan = planJob('j', parseJobFile(job, 'job.yaml', '/'));
const letters = deadLettersFileName('j');
const bytes = (text: string): Uint8Array => new TextEncoder().encode(text);
const death = { id: 'in:0', key: bytes('in:0'), value: bytes('x'), reason: 'raised', trace: '' };
const batch = {
  inputs: [{ producer: 0, fromEpoch: 1, lastSeq: 1, tuples: 1, ended: false }],
  ...{ outputs: [], deaths: [death], keep: null, tuplesIn: 1, tuplesOut: 0, filtered: 0 },
};
const entry = { letters: [], of: 0, stages: [1], tasks: { '1/0': [1, 0] } } as const;

/** `files` that never open the file of the dead letters: whoever writes one dies before it is there. */
function withoutLetters(files: LocalFileSystem): FileSystem {
  const openWriter: FileSystem['openWriter'] = (name, ...rest) =>
    name === letters ? new Promise(() => undefined) : files.openWriter(name, ...rest);
  return new Proxy(files, {
    get(target, name) {
      if (name === 'openWriter') return openWriter;
      const value: unknown = Reflect.get(target, name);
      return typeof value === 'function' ? value.bind(target) : value;
    },
  });
}

/** What the file has when a third attempt has settled, after one that died as soon as its outputs were open. */
async function lettersAfter(t: ExecutionContext, open: typeof openOutputs): Promise<string> {
  const base = { disk: nodeDisk, clock: stillClock, random: seededRandom(1), log: silentLog };
  const files = await LocalFileSystem.open({ ...base, root: tmpDir(t), sync: 'os' });
  t.teardown(() => files.close());
  await files.openWriter(letters, 'test', 1, { create: true });
  const broken = (error: unknown): void => t.fail(String(error));
  const attempt = (fs: FileSystem, epoch: number) => {
    const task = { job: 'j', stage: 1, index: 0, epoch };
    const context = { plan, attempt: task, services: { fs, kernels } } as TaskContext;
    const retries = epoch === 1 ? null : new TaskRetries([entry], task);
    return open(context, { progressed: () => undefined, broken }, retries);
  };
  const first = await attempt(withoutLetters(files), 1);
  await first.strategy.commit(batch);
  await attempt(withoutLetters(files), 2);
  const third = await attempt(files, 3);
  third.redeliver();
  await third.lettersFlushed();
  let text = '';
  for await (const piece of files.read(letters)) text += Buffer.from(piece).toString();
  return text;
}

test('a letter that is owed is written by the attempt after the next', async (t) => {
  t.regex(await lettersAfter(t, openOutputs), /^\{"id":"in:0",.*\n$/);
});

test('planted bug: the log says that letters are written which the task still owes', async (t) => {
  const workshop = new Workshop();
  t.teardown(() => workshop.close());
  const patches = [
    {
      file: 'worker/tasks/task-outputs.ts',
      from: '  const states =\n',
      to: '  if (isReopened) await strategy.reopened();\n  const states =\n',
    },
  ];
  const entry = 'src/worker/tasks/task-outputs.ts';
  const planted = await workshop.load<{ openOutputs: typeof openOutputs }>(entry, patches);
  t.is(await lettersAfter(t, planted.openOutputs), '');
});
