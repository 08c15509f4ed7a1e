/**
 * States that go from one task to another: whichever step is the last one of an attempt, each state is in one
 * task when the next attempts are through.
 */
import test, { type ExecutionContext } from 'ava';
import type { FileSystem, FileWriter } from '../../src/hydfs/index.ts';
import { parseJobFile, planJob } from '../../src/job/index.ts';
import type { Operator } from '../../src/operator/index.ts';
import { movedSlots, slotOf } from '../../src/tuples/index.ts';
import { SlotDrain } from '../../src/worker/channels/slot-drain.ts';
import { firstSlots } from '../../src/worker/channels/tuple-routes.ts';
import type { TaskContext } from '../../src/worker/tasks/task-context.ts';
import { openOutputs, type TaskOutputs } from '../../src/worker/tasks/task-outputs.ts';
import { kernels } from '../helpers/inline-kernels.ts';
import { openFiles, simDisk } from '../hydfs/helpers.ts';

const spec = parseJobFile(
  `
sources: [{ file: 'hydfs:in' }]
stages: [{ name: count, type: aggregate, run: x.py, tasksMax: 2 }]
sink: { file: 'hydfs:out' }
`,
  'job.yaml',
  '/',
);
const stages = spec.stages.map((stage) => ({ ...stage, logsState: true, movesState: true }));
const plan = planJob('j', { ...spec, stages });
const table = movedSlots(firstSlots(plan, 1), 2);
const keys = Array.from({ length: 8 }, (_, i) => `key ${i}`);
const PART_KEYS = 2;
/** In which a snapshot is made, and in which a dying attempt comes to rest. */
const SNAPSHOT_TURNS = 30;
const DEATH_TURNS = 100;
/** Far more than a move has. */
const APPENDS_MAX = 200;

function slotOfKey(key: string): number {
  return slotOf(Buffer.from(key), 0, key.length);
}

/** An attempt of a task and the process of its operator, which counts by key. */
class Attempt {
  readonly #outputs: TaskOutputs;
  #states = new Map<string, number>();
  #restarts = 0;
  #isReady = Promise.resolve();

  static async open(fs: FileSystem, index: number, epoch: number): Promise<Attempt> {
    const services = { fs, kernels, checkpointRecords: 1 } as TaskContext['services'];
    const diagnostics = { line: (_: string) => undefined } as TaskContext['diagnostics'];
    const attempt = { job: 'j', stage: 1, index, epoch };
    const context = { plan, attempt, services, diagnostics } as TaskContext;
    const events = { progressed: () => outputs?.strategy.progressed(), broken: () => undefined };
    let outputs: TaskOutputs | null = null;
    outputs = await openOutputs(context, events);
    outputs.redeliver();
    const made = new Attempt(outputs);
    await made.restart();
    outputs.moves?.use(made.#operator);
    outputs.moves?.announce({ stage: 1, version: 2, table });
    return made;
  }

  get counts(): ReadonlyMap<string, number> {
    return this.#states;
  }

  get moves(): NonNullable<TaskOutputs['moves']> {
    if (this.#outputs.moves === null) throw new Error('states of this stage move');
    return this.#outputs.moves;
  }

  /** Counts one more of `key`. */
  async count(key: string, seq: number): Promise<void> {
    const count = (this.#states.get(key) ?? 0) + 1;
    this.#states.set(key, count);
    await this.#outputs.strategy.commit({
      inputs: [{ producer: 0, fromEpoch: 1, lastSeq: seq, tuples: 1, ended: false }],
      ...{ outputs: [], deaths: [], keep: null, tuplesIn: 1, tuplesOut: 0, filtered: 1 },
      changes: [bytesOf([[key, count]])],
    });
    this.#snapshot();
  }

  readonly #operator = {
    release: async (shares) => {
      const restarts = this.#restarts;
      this.#snapshot();
      await turns(SNAPSHOT_TURNS);
      await this.#isReady;
      if (this.#restarts !== restarts) return null;
      for (const [share, slots] of shares.entries()) {
        const gone = [...this.#states].filter(([key]) => slots.includes(slotOfKey(key)));
        const part = gone.slice(0, PART_KEYS);
        for (const [key] of part) this.#states.delete(key);
        const changes = bytesOf(part.map(([key]) => [key, null]));
        if (part.length > 0) return { share, states: bytesOf(part), changes };
      }
      return { share: 0, states: new Uint8Array(0), changes: new Uint8Array(0) };
    },
    take: async (states) => {
      await this.#isReady;
      this.#take(states);
    },
  } as Operator;

  constructor(outputs: TaskOutputs) {
    this.#outputs = outputs;
    Object.defineProperty(this.#operator, 'restarts', { get: () => this.#restarts });
  }

  /** One is due all the time. */
  #snapshot(): void {
    const left = [...this.#states.keys()];
    const states = async (): Promise<Uint8Array> => {
      const part = left.splice(0, PART_KEYS).flatMap((key): [string, number][] => {
        const count = this.#states.get(key);
        return count === undefined ? [] : [[key, count]];
      });
      return part.length === 0 ? new Uint8Array(0) : bytesOf(part);
    };
    const restarts = (): number => this.#restarts;
    const operator = {
      states,
      get restarts() {
        return restarts();
      },
    } as Operator;
    this.#outputs.states?.progressed({ operator, between: (change) => change() });
  }

  /** Another process gets what the log has. */
  restart(): Promise<void> {
    this.#restarts += 1;
    this.#states = new Map();
    this.#isReady = this.#restore();
    return this.#isReady;
  }

  async #restore(): Promise<void> {
    for await (const { state } of this.#outputs.states?.read(async () => undefined) ?? []) {
      this.#take(state);
    }
  }

  #take(states: Uint8Array): void {
    for (const [key, count] of JSON.parse(Buffer.from(states).toString())) {
      if (count === null) this.#states.delete(key);
      else this.#states.set(key, count);
    }
  }
}

function bytesOf(states: readonly (readonly [string, number | null])[]): Uint8Array {
  return Buffer.from(JSON.stringify(states));
}

async function filesOf(t: ExecutionContext): Promise<FileSystem> {
  const fs = await openFiles(simDisk().mount());
  t.teardown(() => fs.close());
  return fs;
}

/** `files` that call `at` in front of append number `number`; what that gives says what becomes of it. */
function watched(
  files: FileSystem,
  number: number,
  at: () => Promise<'done' | 'unheard' | 'lost'>,
): FileSystem {
  let appends = 0;
  const openWriter: FileSystem['openWriter'] = async (...asked) => {
    const writer = await files.openWriter(...asked);
    let last = Promise.resolve();
    const append: FileWriter['append'] = (entry) => {
      appends += 1;
      const isMeant = appends === number;
      last = last.then(async () => {
        const fate = isMeant ? await at() : 'done';
        if (fate !== 'lost') await writer.append(entry);
        if (fate !== 'done') await new Promise(() => {});
      });
      return last;
    };
    return { ...writer, append };
  };
  return new Proxy(files, {
    get(target, name) {
      if (name === 'openWriter') return openWriter;
      const value: unknown = Reflect.get(target, name);
      return typeof value === 'function' ? value.bind(target) : value;
    },
  });
}

/** Runs `attempt` on files of which one takes nothing from append `number` on; true when it has not come to an end. */
async function dies(
  files: FileSystem,
  { number, isThere }: { readonly number: number; readonly isThere: boolean },
  attempt: (fs: FileSystem) => Promise<void>,
): Promise<boolean> {
  const death = Promise.withResolvers<true>();
  const fs = watched(files, number, async () => {
    turns(DEATH_TURNS).then(() => death.resolve(true)); // other files may go on for a while
    return isThere ? 'unheard' : 'lost';
  });
  return Promise.race([attempt(fs).then(() => false), death.promise]);
}

/** Lets everything else go on. */
async function turns(count: number): Promise<void> {
  for (let n = 0; n < count; n++) await new Promise((resolve) => setImmediate(resolve));
}

/** Two tasks, the first of which has counted each key as often as its place says. */
async function counted(t: ExecutionContext): Promise<{ fs: FileSystem; first: Attempt }> {
  const fs = await filesOf(t);
  const first = await Attempt.open(fs, 0, 1);
  let seq = 0;
  for (const [i, key] of keys.entries()) {
    for (let n = 0; n <= i % 3; n++) await first.count(key, ++seq);
  }
  return { fs, first };
}

/** Each state is in the task that has its key, also when both begin anew. */
async function check(
  t: ExecutionContext,
  fs: FileSystem,
  tasks: readonly Attempt[],
): Promise<void> {
  const again = await Promise.all(tasks.map((_, index) => Attempt.open(fs, index, 9)));
  for (const attempts of [tasks, again]) {
    const found = attempts.map(({ counts }) => Object.fromEntries(counts));
    const right = attempts.map((_, index) => {
      const own = keys.filter((key) => table[slotOfKey(key)] === index);
      return Object.fromEntries(own.map((key) => [key, (keys.indexOf(key) % 3) + 1]));
    });
    t.deepEqual(found, right);
  }
}

for (const isThere of [true, false]) {
  const last = isThere ? 'the last write of which is there' : 'the last write of which is lost';
  test(`states are in one task whenever the task that gives them dies, ${last}`, async (t) => {
    for (let number = 1, isDead = true; isDead && t.true(number < APPENDS_MAX); number++) {
      const { fs } = await counted(t);
      isDead = await dies(fs, { number, isThere }, async (dying) => {
        await (await Attempt.open(dying, 0, 2)).moves.leave(2);
      });
      const [giver, receiver] = [await Attempt.open(fs, 0, 3), await Attempt.open(fs, 1, 1)];
      await giver.moves.leave(2);
      await receiver.moves.arrive();
      await check(t, fs, [giver, receiver]);
    }
  });

  test(`states are in one task whenever the task that gets them dies, ${last}`, async (t) => {
    for (let number = 1, isDead = true; isDead && t.true(number < APPENDS_MAX); number++) {
      const { fs, first } = await counted(t);
      await first.moves.leave(2);
      isDead = await dies(fs, { number, isThere }, async (dying) => {
        await (await Attempt.open(dying, 1, 1)).moves.arrive();
      });
      const receiver = await Attempt.open(fs, 1, 2);
      await receiver.moves.arrive();
      await check(t, fs, [first, receiver]);
    }
  });
}

test('a process that is started anew on the way has no states that are gone', async (t) => {
  for (let number = 1, hasDied = true; hasDied && t.true(number < APPENDS_MAX); number++) {
    const { fs } = await counted(t);
    hasDied = false;
    let giver: Attempt | null = null;
    const files = watched(fs, number, async () => {
      hasDied = true;
      giver?.restart();
      await turns(SNAPSHOT_TURNS); // the next process reads the log as it is
      return 'done';
    });
    giver = await Attempt.open(files, 0, 2);
    await giver.moves.leave(2);
    const receiver = await Attempt.open(fs, 1, 1);
    await receiver.moves.arrive();
    await check(t, fs, [giver, receiver]);
  }
});

test('a task whose producers have all ended still owes what they dealt to others', async (t) => {
  const { fs, first } = await counted(t);
  first.moves.hear(2);
  t.false(first.moves.isOver);
  await first.count(keys[0], 1000);
  const { moves } = await Attempt.open(fs, 0, 2);
  t.false(moves.isOver);
  const ended = { hasEnded: () => true, committedSeq: () => 0 };
  t.is(new SlotDrain(1, moves.owed).progress(ended, []), 2);
  await moves.leave(2);
  t.true(moves.isOver);
});
