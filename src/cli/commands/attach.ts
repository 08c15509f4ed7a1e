/** `rainstorm attach`. */
import { fault } from '../../core/index.ts';
import { attached } from '../cluster-run.ts';
import type { Command, ExitCode } from '../command.ts';
import type { CommandLine } from '../command-line.ts';
import type { Io } from '../io.ts';
import { clusterOf, REACH_FLAGS } from './reach.ts';

async function attach(line: CommandLine, io: Io): Promise<ExitCode> {
  const target = await clusterOf(line, io);
  if (target === null) {
    const problem =
      'attach only works with cluster jobs; pass --cluster, or the --data directory of a cluster node';
    throw fault('USAGE', { problem });
  }
  return attached({ target, io, flags: line.flags }, line.words[1]);
}

export const attachCommand: Command = {
  usage: 'attach JOB',
  summary: 'show the progress of a cluster job until it ends',
  help: `JOB is a name, an id, or at least the first six characters of an id. --print streams all results to
stdout, starting with the first. Ctrl-C asks whether to detach or to stop the job.`,
  flags: [...REACH_FLAGS, 'print', 'quiet', 'silent'],
  words: [1, 1],
  run: attach,
};
