/** `rainstorm scale`. */

import type { Service } from '../../api/index.ts';
import { fault } from '../../core/index.ts';
import { isResting, type JobView, type StageView } from '../../leader/index.ts';
import type { Command, ExitCode } from '../command.ts';
import type { CommandLine } from '../command-line.ts';
import { type Io, write } from '../io.ts';
import { printResult } from './print.ts';
import { ask, REACH_FLAGS } from './reach.ts';

async function scale(line: CommandLine, io: Io): Promise<ExitCode> {
  const [, job, stage, text] = line.words;
  const tasks = Number(text);
  if (!Number.isInteger(tasks) || tasks < 1) {
    throw fault('USAGE', { problem: `TASKS must be a whole number of at least 1, not ${text}` });
  }
  const view = await ask(line, io, (service) => scaled(service, { job, stage, tasks }, io));
  const sharing = stagesOf(view, stage).at(0)?.sharing ?? tasks;
  const [shared, share] =
    sharing === 1
      ? ['1 task had', '1 task has']
      : [`${sharing} tasks shared`, `${sharing} tasks share`];
  const says = isResting(view.state)
    ? `job ${view.name} is ${view.state}; ${shared} the keys of ${stage}`
    : `${share} the keys of ${stage}`;
  await printResult(line, io, { text: says, json: view });
  return 0;
}

/** Waits until the keys have moved, or the job does not run any more. */
async function scaled(
  service: Service,
  { job, stage, tasks }: { job: string; stage: string; tasks: number },
  io: Io,
): Promise<JobView> {
  let view = await service.scale(job, stage, tasks);
  if (stagesOf(view, stage).some(({ sharing }) => sharing !== tasks)) {
    await write(io.stderr, `Repartitioning the keys of ${stage} while the job keeps running\n`);
  }
  for await (const seen of service.watch(view.job)) {
    view = seen;
    if (stagesOf(seen, stage).every((now) => now.sharing === tasks && now.moving !== true)) break;
  }
  return view;
}

/** The name of a written Python stage stands for all of its parts that can be rescaled. */
function stagesOf({ stages }: JobView, name: string): StageView[] {
  const scalable = stages.slice(1).filter(({ sharing }) => sharing !== undefined);
  return scalable.filter((each) => each.name === name || each.part?.of === name);
}

export const scaleCommand: Command = {
  usage: 'scale JOB STAGE TASKS',
  summary: 'change the number of tasks of a running stage',
  help: `The stage's keys are repartitioned without stopping the job. Processing stays exactly-once, and the
records of each key stay in order. A stage can have up to \`tasksMax\` tasks, as set in the job file.
The state of a Python \`aggregate\` or of a SQL query moves with its keys; other aggregates cannot be
scaled. The name of a Python stage stands for all of its keyed parts; \`rainstorm plan\` lists their names.`,
  flags: [...REACH_FLAGS, 'json'],
  words: [3, 3],
  run: scale,
};
