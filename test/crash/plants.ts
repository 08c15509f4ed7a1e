/**
 * Guards of exactly-once, each taken out of a copy of the program, with the kill that shows it.
 *
 * `setting` are changes that break nothing by themselves: small limits, or a delay that makes a rare
 * moment certain. With them alone the job must still come out right, or the plant proves nothing.
 */
import type { JobName } from './jobs.ts';
import { smallLimits, smallQueue } from './patches/limits.ts';
import type { Patch, Variants } from './variants.ts';

export interface Plant {
  readonly guard: string;
  /** The simulator of jobs plants the same bug, so only a soak plants it in real processes. */
  readonly isSimulated?: boolean;
  /** number in the list of ways in which exactly-once is known to break */
  readonly way: number;
  readonly patches: readonly Patch[];
  readonly setting?: readonly Patch[];
  readonly job: JobName;
  readonly seed?: number;
  /** of every stage */
  readonly tasks?: number;
  /** more of the source in the job file */
  readonly source?: string;
  readonly kills: readonly (readonly [failpoint: string, pass: number])[];
  /** what must be said by the oracle, by `verify` or by the program itself */
  readonly noticed: RegExp;
}

const patch = (file: string, from: string, to: string): Patch => ({ file, from, to });

const ORACLE = /the oracle refutes/;
/** Code for patches. In a run that will be killed, they stall a write for ever, so that the kill always comes first. */
const WILL_BE_KILLED = "(process.env.RAINSTORM_FAILPOINT !== '')";
const STALL = 'await new Promise(() => {});';
const APPEND = 'await this.#append(this.#record(batch, firstSeqs));';

const oneBatchAtATime: readonly Patch[] = [
  patch('worker/tasks/pipeline.ts', 'PIPELINE_BYTES = 6 * 1024 * 1024;', 'PIPELINE_BYTES = 1;'),
  patch('worker/tasks/pipeline.ts', 'this.#pace.tuplesMax)', 'this.#pace.tuplesMax, 100)'),
];
const slowLetters = patch(
  'worker/commits/dead-letters.ts',
  'this.#writer ?? fs.openWriter(fileName, writer, epoch, { create: true });',
  `this.#writer ?? new Promise<void>((resolve) => setTimeout(resolve, 500))
      .then(() => fs.openWriter(fileName, writer, epoch, { create: true }));`,
);

/**
 * Failpoints at the two events of a replay file. The number of commits before them depends on the speed
 * of the machine. Small batches, one at a time, leave most of the input for the runs after the kills.
 */
const replayFailpoints: readonly Patch[] = [
  ...smallLimits,
  patch('worker/state/replay-file.ts', 'import { assert }', 'import { assert, failpoint }'),
  patch(
    'worker/state/replay-file.ts',
    'this.#records += 1;',
    "this.#records += 1; if (keep.length > 0) failpoint('replay.input-logged');",
  ),
  patch(
    'worker/state/replay-file.ts',
    'this.#writer.append(append)',
    "this.#writer.append(append).then(() => failpoint('replay.part-written'))",
  ),
  ...oneBatchAtATime,
];

export const plants: readonly Plant[] = [
  {
    guard: 'a consumer drops what it has taken before',
    isSimulated: true,
    way: 4,
    job: 'words',
    kills: [['task.logged-not-acked', 2]],
    setting: [
      patch('worker/channels/inbox.ts', 'link.ready(entry.receiver.committedSeq,', 'link.ready(0,'),
    ],
    patches: [
      patch(
        'worker/channels/channel-receiver.ts',
        'if (last <= this.#accepted) {',
        'if (last < 0) {',
      ),
      patch(
        'worker/channels/channel-receiver.ts',
        'const skip = this.#accepted + 1 - firstSeq;',
        'const skip = 0;',
      ),
      patch(
        'worker/channels/channel-receiver.ts',
        "assert(seq <= this.#accepted, 'only what was accepted is committed');",
        '',
      ),
    ],
    noticed: ORACLE,
  },
  {
    guard: 'committed sequence numbers come back from the log',
    isSimulated: true,
    way: 4,
    job: 'count',
    kills: [['task.logged-not-acked', 3]],
    patches: [
      patch(
        'worker/commits/recovered-task.ts',
        'this.committedSeqs[producer] = seq;',
        'void producer;',
      ),
    ],
    noticed: /the oracle refutes|has only \d+ of the \d+ records/,
  },
  {
    guard: 'committed sequence numbers come back from the destination',
    way: 10,
    job: 'identity',
    kills: [['sink.appended-not-acked', 2]],
    patches: [
      patch('worker/commits/sink-commit.ts', 'if (held.seq === 0) {', 'if (producers > 0) {'),
    ],
    noticed: ORACLE,
  },
  {
    guard: 'lines and the progress they stand for are one write',
    way: 9,
    job: 'identity',
    kills: [['sink.appended-not-acked', 3]],
    patches: [
      patch(
        'worker/commits/sink-commit.ts',
        'this.#committedSeqs[producer] = lastSeq;',
        'queueMicrotask(() => { this.#committedSeqs[producer] = lastSeq; });',
      ),
    ],
    noticed: ORACLE,
  },
  {
    guard: 'the destination drops an append that it has',
    isSimulated: true,
    way: 11,
    job: 'count',
    kills: [['sink.before-redelivery', 8]],
    setting: [
      ...oneBatchAtATime,
      // Recovery then delivers every logged output again.
      patch('worker/commits/log-commit.ts', 'map((port) => port.ackedSeq)', 'map(() => 0)'),
    ],
    patches: [
      patch('hydfs/file-state.ts', 'if (seq <= writer.seq) return {', 'if (seq < 0) return {'),
      patch(
        'hydfs/file-state.ts',
        "return seq === writer.seq + 1 ? LOGGED : { kind: 'gap'",
        "return seq > 0 ? LOGGED : { kind: 'gap'",
      ),
      patch('worker/channels/output-port.ts', 'if (seq <= this.#ackedSeq) {', 'if (seq < 0) {'),
    ],
    noticed: ORACLE,
  },
  {
    guard: 'inputs are acknowledged when they are durable, not before',
    isSimulated: true,
    way: 7,
    job: 'transform',
    kills: [['source.before-position', 2]],
    setting: smallQueue,
    patches: [
      patch('worker/commits/log-commit.ts', APPEND, `if (!${WILL_BE_KILLED}) ${APPEND}`),
      patch('worker/commits/log-commit.ts', 'if (isDue)', `if (isDue && !${WILL_BE_KILLED})`),
    ],
    noticed: /the oracle refutes|has only \d+ of the \d+ records|a task has consumed \d+ records/,
  },
  {
    guard: 'the position of a source is logged when what is before it is acknowledged',
    isSimulated: true,
    way: 7,
    job: 'transform',
    kills: [['source.before-position', 2]],
    setting: smallQueue,
    patches: [
      patch(
        'worker/sources/position-log.ts',
        '!placed.every((seq, i) => acked[i] >= seq)',
        'placed.length > acked.length',
      ),
      patch('worker/commits/log-commit.ts', APPEND, `if (${WILL_BE_KILLED}) ${STALL} ${APPEND}`),
    ],
    noticed: /the oracle refutes|has only \d+ of the \d+ records/,
  },
  {
    guard: 'logged outputs are delivered again',
    way: 6,
    job: 'count',
    kills: [['task.logged-not-acked', 3]],
    patches: [
      patch(
        'worker/tasks/task-outputs.ts',
        'port.deliver(firstSeq, count, bytes);',
        'void port.numbersFor(firstSeq + count + bytes.length);',
      ),
    ],
    noticed:
      /delivered in the order they were placed|a task has consumed \d+ records|the oracle refutes/,
  },
  {
    guard: 'outputs leave after they are logged',
    isSimulated: true,
    way: 6,
    job: 'transform',
    kills: [['sink.appended-not-acked', 1]],
    patches: [
      patch(
        'worker/commits/log-commit.ts',
        APPEND,
        `this.#deliver(batch.outputs, firstSeqs, batch.deaths);
    if (${WILL_BE_KILLED}) ${STALL}
    ${APPEND}
    if (bytes >= 0) return;`,
      ),
    ],
    noticed: /the oracle refutes|a task has consumed \d+ records/,
  },
  {
    guard: 'the state of an aggregate comes back by replay',
    way: 10,
    job: 'count',
    kills: [['sink.before-redelivery', 3]],
    patches: [
      patch('worker/state/replay-inputs.ts', 'if (count > 0) yield', 'if (count < 0) yield'),
    ],
    noticed: ORACLE,
  },
  {
    guard: 'inputs that are repeated beside the log are replayed once',
    way: 10,
    job: 'count',
    tasks: 1,
    kills: [['replay.part-written', 1]],
    setting: replayFailpoints,
    patches: [patch('worker/state/replay-inputs.ts', '    at = to;\n', '')],
    noticed: ORACLE,
  },
  {
    guard: 'inputs that an earlier attempt logged and did not repeat are replayed from the log',
    way: 10,
    job: 'count',
    tasks: 1,
    kills: [
      ['replay.input-logged', 1],
      ['replay.part-written', 1],
    ],
    setting: replayFailpoints,
    patches: [
      patch(
        'worker/tasks/task-outputs.ts',
        'if (offset >= repeated) kept?.add(',
        'if (offset < 0) kept?.add(',
      ),
    ],
    noticed: ORACLE,
  },
  {
    guard: 'a key goes to the same task when it is sent again',
    way: 5,
    job: 'count',
    source: 'rate: 2000', // most of it is still to be read when it dies
    kills: [['sink.before-redelivery', 2]],
    patches: [
      patch(
        'worker/tasks/task-outputs.ts',
        'routes: own.slots.routes };',
        `routes: {
        ...own.slots.routes,
        slots: own.slots.routes.slots.map((task, _, all) => (task + context.attempt.epoch) % (1 + Math.max(...all))),
      } };`,
      ),
    ],
    noticed: /the oracle refutes|which did not own that key/,
  },
  {
    guard: 'the last batch of a task is committed once',
    way: 9,
    job: 'totals',
    kills: [['task.last-committed', 2]],
    patches: [
      patch('worker/tasks/task-outputs.ts', 'isOver: recovered.hasLast,', 'isOver: false,'),
    ],
    noticed: ORACLE,
  },
  {
    guard: 'a last answer stands for all inputs, or the job fails',
    way: 10,
    job: 'forgetful',
    source: 'rate: 3000',
    kills: [['sink.appended-not-acked', 2]],
    patches: [
      patch(
        'worker/tasks/final-output.ts',
        'const knowsAll = outputs.rebuildsFrom !== null || (outputs.recovered.isFresh && last.sawAll);',
        'const knowsAll = last.outputs.length > 0;',
      ),
    ],
    noticed: ORACLE,
  },
  {
    guard: 'dead letters are numbered',
    way: 11,
    job: 'poison',
    kills: [['letters.written-not-acked', 1]],
    patches: [
      patch(
        'worker/commits/dead-letters.ts',
        'const before = placedSeq === null ? file.position.seq : 0;',
        'const before = file.position.seq;',
      ),
    ],
    noticed: /dead letter .* is there 2 times|expected/,
  },
  {
    guard: 'letters of an earlier attempt are in their file before the next append forgets them',
    isSimulated: true,
    way: 9,
    job: 'poison',
    seed: 22, // all letters are of the last stage
    setting: [slowLetters],
    kills: [
      ['letters.before-write', 1],
      ['sink.appended-not-acked', 1],
    ],
    patches: [
      patch('worker/commits/sink-commit.ts', 'this.#lettersDue = options.meta.counts.dead;', ''),
      patch('worker/commits/dead-letters.ts', 'setTimeout(', `${WILL_BE_KILLED} || setTimeout(`),
    ],
    noticed: /dead letter .* is there 0 times|but 1 was expected/,
  },
];

/** The name of the variant that has only the setting of a plant. */
export function settingOf(guard: string): string {
  return `${guard} (setting)`;
}

export const PLANT_VARIANTS: Variants = Object.fromEntries(
  plants.flatMap(({ guard, patches, setting = [] }) => [
    [guard, [...setting, ...patches]],
    [settingOf(guard), setting],
  ]),
);
