/** Carries out combinations, and describes their outcomes. */
import type { Program } from '../crash/program.ts';
import type { Combination } from './combination.ts';
import { errorCodeIn } from './error-code.ts';
import { type Command, exitCodeOf, type Job } from './folder.ts';
import { FIRST_ROWS, LAST_ROW, OTHER_ROWS, WIDE_ROW } from './results.ts';
import { Scene } from './scene.ts';
import type { Servers } from './servers.ts';
import { FILE } from './sinks.ts';
import { HEADER, PIPED } from './sources.ts';
import { prepare, SAVEPOINT } from './states.ts';

export interface Observation {
  readonly combination: Combination;
  readonly outcome: string;
  /** What the commands have printed on stderr. */
  readonly messages: string;
  /** The rows of the sink before the command. */
  readonly rowsBefore: readonly string[];
  /** Empty unless the program has the patches of `recorder.ts`. */
  readonly log: string;
}

export function needsServer({ source, sink }: Combination): boolean {
  return /postgres|kafka/.test(source) || sink.includes('topic');
}

/** The combinations of a group begin in the same state. That of a server cannot be copied. */
export function groupsOf(combinations: readonly Combination[]): Combination[][] {
  const groups = Map.groupBy(combinations, (combination) => {
    const { kind, source, sink, state } = combination;
    const prepared = state === 'running' ? 'suspended' : state;
    return needsServer(combination) ? combination : [kind, source, sink, prepared].join();
  });
  return [...groups.values()];
}

/** Prepares the state of `group` once, and returns to it for each combination. */
export async function* observe(
  group: readonly Combination[],
  servers: Servers,
  program: Program,
): AsyncGenerator<Observation> {
  const scene = new Scene(group[0], program);
  try {
    await scene.open(servers);
    await prepare(scene, group[0].state);
    scene.folder.save();
    const before = await scene.folder.jobs();
    for (const combination of group) {
      await scene.folder.restore();
      scene.writeProgram('-');
      yield await observeOne(scene, combination, before);
    }
  } finally {
    await scene.folder.remove();
  }
}

async function observeOne(
  scene: Scene,
  combination: Combination,
  before: readonly Job[],
): Promise<Observation> {
  const { state, change, command } = combination;
  const running = state === 'running' ? await resume(scene) : null;
  const words = command.split(' ');
  if (words.includes('--from')) {
    words.splice(words.indexOf('--from') + 1, 0, SAVEPOINT);
    if (scene.folder.read(SAVEPOINT) === null) await scene.folder.ask('savepoint', 'q', SAVEPOINT);
  }
  if (words.includes('--drop-state')) words.splice(words.indexOf('--drop-state') + 1, 0, 'sql');
  await applyChange(scene, change);
  const name = change === 'name' ? 'other' : 'q';
  const rowsBefore = ((await scene.sink.rows()) ?? []).sort();
  scene.folder.clearLog();
  const commands = await (running === null
    ? commandAtRest(scene, words, name)
    : commandBeside(scene, words, running));
  const messages = commands.map(({ stderr }) => stderr).join('');
  const rows = await scene.sink.rows();
  const parts = [
    commands.map(exitOf).join(', then '),
    await fateOf(scene, name, before),
    ...(/^warning: /m.test(messages) ? ['warning'] : []),
    rows === null ? 'no output' : rows.sort().join(' ') || 'no rows',
  ];
  return {
    combination,
    outcome: parts.join('; '),
    messages,
    rowsBefore,
    log: scene.folder.readLog(),
  };
}

async function resume(scene: Scene): Promise<Command> {
  const run = scene.run();
  await scene.untilJobs(run, ([job]) => job.state === 'running');
  if (scene.sink.url === '-') await scene.untilShown(run, FIRST_ROWS[3]);
  if (run.hasEnded) throw new Error(`the job has not resumed: ${run.stderr}`);
  return run;
}

async function applyChange(scene: Scene, change: string): Promise<void> {
  const { folder, source } = scene;
  scene.writeProgram(change);
  if (change === 'name') scene.words = [...scene.words, '--name', 'other'];
  else if (change === 'option') scene.words = [...scene.words, '--env', 'REGION=north'];
  else if (change === 'input')
    folder.write(scene.isPiped ? PIPED : source.url, `${HEADER}${OTHER_ROWS.join('\n')}\n`);
  else if (change === 'output') folder.write(FILE, '{"k":7,"v":7}\n');
  else if (change === 'wide') await source.add(WIDE_ROW);
  else if (!['-', 'query', 'step', 'comment', 'types'].includes(change))
    throw new Error(`unknown change ${change}`);
}

function start(scene: Scene, [verb, ...flags]: readonly string[]): Command {
  if (verb === 'run') return scene.run(flags);
  return scene.start(verb === 'retry' ? ['dlq', 'retry', 'q', ...flags] : [verb, 'q', ...flags]);
}

/** An update of a resting job takes effect when the job resumes, so a run follows it. */
async function commandAtRest(scene: Scene, words: string[], name: string): Promise<Command[]> {
  if (scene.source.isFollowed || scene.isPiped) await scene.source.add(LAST_ROW);
  const command = await complete(scene, start(scene, words), name);
  if (words[0] !== 'update' || exitCodeOf(command) !== 0) return [command];
  return [command, await complete(scene, scene.run(), name)];
}

/** The run that is already there gets the last row, unless the command is refused. */
async function commandBeside(scene: Scene, words: string[], run: Command): Promise<Command[]> {
  const command = start(scene, words);
  command.child.stdin.end();
  await command.end();
  if (exitCodeOf(command) !== 0) return [command];
  await scene.untilJobs(run, hasSettled);
  await scene.feed(run, LAST_ROW);
  await complete(scene, run, 'q');
  return exitCodeOf(run) === 0 ? [command] : [command, run];
}

/** Lets a command process all input. A followed job is then stopped. */
async function complete(scene: Scene, run: Command, name: string): Promise<Command> {
  run.child.stdin.end();
  if (!scene.source.isFollowed) return run.end();
  await scene.untilShown(run, LAST_ROW);
  if (!run.hasEnded) await scene.untilJobs(run, hasSettled);
  if (!run.hasEnded) await scene.folder.control('stop', name);
  return run.end();
}

function hasSettled(jobs: readonly Job[]): boolean {
  return jobs.every(({ isPending, state }) => !isPending || /failed|cancelled/.test(state));
}

function exitOf(command: Command): string {
  const exit = exitCodeOf(command);
  const code = exit === 0 ? null : errorCodeIn(command.stderr);
  return code === null ? `${exit}` : `${exit} ${code}`;
}

/** How the job that the name now stands for has come about. */
async function fateOf(scene: Scene, name: string, before: readonly Job[]): Promise<string> {
  const jobs = await scene.folder.jobs();
  const last = jobs.findLast((job) => job.name === name && !job.isPending);
  if (last === undefined) return 'no job';
  if (before.some(({ job }) => job === last.job)) return 'same job';
  if (last.replaces !== undefined) return 'new version';
  const files = await scene.folder.ask('fs', 'ls', `jobs/${last.job}/`);
  return files.includes('/rebuilt') ? 'rebuilt' : 'new job';
}
