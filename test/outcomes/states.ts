/** Brings a new scene into the state in which a combination begins. No process is left running. */
import { type Command, exitCodeOf, type Job, PRINTED } from './folder.ts';
import { AFTER_LOSS, FIRST_ROWS, LATER, WIDE_ROW } from './results.ts';
import type { Scene } from './scene.ts';
import { execute } from './sinks.ts';

export const SAVEPOINT = 'saved';

type Preparation = (scene: Scene) => Promise<unknown>;

const STATES: Record<string, Preparation> = {
  none: async () => undefined,
  finished: finish,
  strict: (scene) => finish(scene, 1),
  suspended: suspend,
  running: suspend, // resumed for each combination
  failed: fail,
  cancelled: (scene) => endBy(scene, 'stop', 'q', '--now'),
  saved: (scene) => endBy(scene, 'savepoint', 'q', SAVEPOINT, '--stop'),
  unexported: (scene) => crash(scene, 'export.before-marker'),
  begun: (scene) => crash(scene, 'task.before-log'),
  async fruitless(scene) {
    const run = scene.run();
    await scene.untilJobs(run, ([{ stages }]) => stages.some(({ counts }) => counts.dead > 0));
    await exits(run.end('SIGINT'), 1);
  },
  async forgotten(scene) {
    await STATES.saved(scene);
    scene.folder.delete('.rainstorm');
  },
  async advanced(scene) {
    const run = await begin(scene);
    await scene.folder.ask('savepoint', 'q', SAVEPOINT);
    await scene.feed(run, LATER);
    await scene.untilShown(run, LATER);
    await exits(run.end('SIGINT'), 0);
  },
  async narrow(scene) {
    const run = await begin(scene);
    await scene.feed(run, WIDE_ROW);
    await exits(run.end(), 1);
  },
  async taken(scene) {
    await suspend(scene);
    await scene.source.add(LATER);
    const other = scene.run(['--name', 'other', '--overwrite']);
    await scene.untilShown(other, LATER);
    await scene.folder.ask('stop', 'other');
    await exits(other.end(), 0);
  },
};

export async function prepare(scene: Scene, state: string): Promise<void> {
  if (!(state in STATES)) throw new Error(`unknown state ${state}`);
  await scene.source.add(...(state === 'fruitless' ? [FIRST_ROWS[2]] : FIRST_ROWS));
  await STATES[state](scene);
  scene.folder.write(PRINTED, ''); // only what the next run prints counts
}

/** Starts a job that does not end by itself, and waits until it has processed the first rows. */
async function begin(scene: Scene): Promise<Command> {
  const run = scene.run();
  const awaitsEnd = scene.isPiped && scene.sink.query !== 'rows';
  if (!awaitsEnd) await scene.untilShown(run, FIRST_ROWS[3]);
  await scene.untilJobs(run, hasProcessedFirstRows);
  await scene.source.lose?.(async () => {
    await scene.feed(run, AFTER_LOSS);
    await scene.untilShown(run, AFTER_LOSS);
  });
  if (run.hasEnded) throw new Error(`the first run has ended: ${run.stderr}`);
  return run;
}

function hasProcessedFirstRows([{ stages }]: Job[]): boolean {
  return stages.some(({ counts }) => counts.in >= FIRST_ROWS.length && counts.dead > 0);
}

async function finish(scene: Scene, code = 0): Promise<void> {
  if (scene.source.isFollowed) return endBy(scene, 'stop', 'q');
  const run = scene.run();
  run.child.stdin.end();
  await exits(run.end(), code);
}

async function endBy(scene: Scene, ...words: string[]): Promise<void> {
  const run = await begin(scene);
  await scene.folder.ask(...words);
  await run.end();
}

/** A job over a small file ends too soon for Ctrl-C, so it is killed once it has stored all rows. */
async function suspend(scene: Scene): Promise<void> {
  if (scene.source.isFollowed || scene.isPiped) await (await begin(scene)).end('SIGINT');
  else await crash(scene, 'task.end-recorded');
}

async function crash(scene: Scene, failpoint: string): Promise<void> {
  const run = scene.run([], { RAINSTORM_FAILPOINT: failpoint });
  run.child.stdin.end();
  await exits(run.end(), null);
}

/** The job fails because its table has a broken trigger for a while. */
async function fail(scene: Scene): Promise<void> {
  const run = await begin(scene);
  execute(scene.folder, 'CREATE TRIGGER broken BEFORE INSERT ON t BEGIN DELETE FROM absent; END');
  await scene.feed(run, LATER);
  await exits(run.end(), 1);
  execute(scene.folder, 'DROP TRIGGER broken');
}

async function exits(ended: Promise<Command>, code: number | null): Promise<void> {
  const command = await ended;
  if (exitCodeOf(command) !== code)
    throw new Error(`exit code ${exitCodeOf(command)}, not ${code}: ${command.stderr}`);
}
