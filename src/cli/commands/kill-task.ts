/** `rainstorm kill-task`. */
import { fault } from '../../core/index.ts';
import type { Command, ExitCode } from '../command.ts';
import type { CommandLine } from '../command-line.ts';
import type { Io } from '../io.ts';
import { printResult } from './print.ts';
import { ask, REACH_FLAGS } from './reach.ts';

async function killTask(line: CommandLine, io: Io): Promise<ExitCode> {
  const [, vm, text] = line.words;
  const pid = Number(text);
  if (!Number.isInteger(pid) || pid < 1) {
    throw fault('USAGE', { problem: `PID must be a positive whole number, not ${text}` });
  }
  const { task } = await ask(line, io, (service) => service.killTask(vm, pid), { again: 'never' });
  const json = { vm, pid, task };
  await printResult(line, io, {
    text: `killed process ${pid} on ${vm}, an operator of ${task}`,
    json,
  });
  return 0;
}

export const killTaskCommand: Command = {
  usage: 'kill-task VM PID',
  summary: 'kill an operator with SIGKILL to test recovery',
  help: `Take VM and PID from \`rainstorm tasks\`; only operator processes can be killed. The operator is
restarted as it would be after a crash, and no record is lost or duplicated.`,
  flags: [...REACH_FLAGS, 'json'],
  words: [2, 2],
  run: killTask,
};
