/** A source's position counts as delivered only when each stage has passed its records on, and the sink has their results. */
import test, { type ExecutionContext } from 'ava';
import { systemClock } from '../../../src/core/index.ts';
import type { FileSystem } from '../../../src/hydfs/index.ts';
import {
  type JobPlan,
  outputFileName,
  passedFileName,
  planJob,
  sinksOf,
  tasksOf,
  writtenOutputFileName,
} from '../../../src/job/index.ts';
import type { OutputPort } from '../../../src/worker/channels/output-port.ts';
import { DeliveryTrace } from '../../../src/worker/delivered/delivery-trace.ts';
import { readNote, writeNote } from '../../../src/worker/delivered/notes.ts';
import { StageNotes } from '../../../src/worker/delivered/stage-notes.ts';
import { until } from '../../helpers/poll.ts';
import { openFiles, simDisk } from '../../hydfs/helpers.ts';
import { specOf } from '../../leader/helpers/specs.ts';

/** A followed topic, two tasks, one task, and a local file. */
function topicPlan(): JobPlan {
  const spec = specOf(1, [2, 1]);
  const connector = { kind: 'kafka', options: {} };
  const source = { ...spec.sources[0], file: 'kafka://broker/orders', follow: true, connector };
  return planJob('0af3', { ...spec, sources: [source] });
}

const plan = topicPlan();

async function open(t: ExecutionContext): Promise<FileSystem> {
  const fs = await openFiles(simDisk().mount());
  t.teardown(() => fs.close());
  return fs;
}

test('a trace waits for each task that got records, and then for the file', async (t) => {
  const fs = await open(t);
  const [output] = sinksOf(plan);
  const note = (stage: number, consumed: object, placed = {}): Promise<void> =>
    writeNote(fs, passedFileName(tasksOf(plan, stage)[0]), { consumed, placed });
  const written = (bytes: number): Promise<void> =>
    writeNote(fs, writtenOutputFileName(output), { written: bytes });
  await fs.create(outputFileName(output));
  const trace = new DeliveryTrace(fs, plan, tasksOf(plan, 0)[0], [10, 0]);
  const steps = [
    () => note(2, { '1/0': 3 }),
    () => note(1, { '0/0': 9 }, { '2/0': 3 }),
    () => note(1, { '0/0': 10 }, { '2/0': 4 }),
    () => fs.append(outputFileName(output), Buffer.from('result\n')),
    () => note(2, { '1/0': 4 }),
    // Later results do not move the goal.
    () => fs.append(outputFileName(output), Buffer.from('later\n')),
    () => written(6),
  ];
  for (const [index, step] of steps.entries()) {
    await step();
    t.false(await trace.advance(), `after step ${index}`);
  }
  await written(7);
  t.true(await trace.advance());
});

test('the start of a job is delivered before any task has run', async (t) => {
  t.true(await new DeliveryTrace(await open(t), plan, tasksOf(plan, 0)[0], [0, 0]).advance());
});

test('a task notes no input whose results its query has yet to emit', async (t) => {
  const fs = await open(t);
  const attempt = { ...tasksOf(plan, 1)[0], epoch: 1 };
  const context = { plan, attempt, services: { fs, clock: systemClock } };
  const port = { placedSeq: 0, ackedSeq: 0, numbersFor: (count: number) => count } as OutputPort;
  const events = { progressed: () => {}, broken: (error: unknown) => t.fail(String(error)) };
  const recovered = { committedSeqs: [0], ports: [port] };
  const notes = StageNotes.of(context, recovered, events);
  if (notes === null) return t.fail('a followed topic needs notes');
  const input = (lastSeq: number) => [
    { producer: 0, fromEpoch: 1, lastSeq, tuples: 1, ended: false },
  ];
  const results = (count: number) => [{ port: 0, count, bytes: new Uint8Array() }];
  const noted = async (): Promise<unknown> => {
    await until(() => notes.flush(), { what: 'the note' });
    return readNote(fs, passedFileName(attempt));
  };

  notes.committed(input(5), results(2), true);
  notes.committed(input(8), [], false);
  notes.committed(input(8), [], null);
  t.deepEqual(await noted(), { consumed: { '0/0': 5 }, placed: { '2/0': 2 } });
  notes.committed([], results(3), true);
  t.deepEqual(await noted(), { consumed: { '0/0': 8 }, placed: { '2/0': 5 } });
  await notes.close();
});

test('a file of notes is trimmed, and keeps its last note', async (t) => {
  const fs = await open(t);
  const trim = fs.trim.bind(fs);
  let trimmedTo = 0;
  fs.trim = (name, before) => {
    trimmedTo = before;
    return trim(name, before);
  };
  const padding = 'x'.repeat(300_000);
  for (let number = 0; number < 12; number++) await writeNote(fs, 'notes', { number, padding });
  t.like(await readNote(fs, 'notes'), { number: 11 });
  t.true(trimmedTo > 2_000_000);
});
