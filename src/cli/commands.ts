import type { Command } from './command.ts';
import { attachCommand } from './commands/attach.ts';
import { cleanCommand } from './commands/clean.ts';
import { clusterCommands } from './commands/cluster.ts';
import { dlqCommands } from './commands/dlq.ts';
import { fsCommands } from './commands/fs.ts';
import { fsCopyCommands } from './commands/fs-copies.ts';
import { fsReadCommands } from './commands/fs-read.ts';
import { jobsCommand } from './commands/jobs.ts';
import { killTaskCommand } from './commands/kill-task.ts';
import { licensesCommand } from './commands/licenses.ts';
import { logsCommand } from './commands/logs.ts';
import { metricsCommand } from './commands/metrics.ts';
import { nodeCommand } from './commands/node.ts';
import { opCheckCommand } from './commands/op-check.ts';
import { opNewCommand } from './commands/op-new.ts';
import { opPackageCommand } from './commands/op-package.ts';
import { downCommand, upCommand } from './commands/provision.ts';
import { REACH_FLAGS } from './commands/reach.ts';
import { scaleCommand } from './commands/scale.ts';
import { stopCommand } from './commands/stop.ts';
import { tasksCommand } from './commands/tasks.ts';
import { traceCommand } from './commands/trace.ts';
import { uiCommand } from './commands/ui.ts';
import { verifyCommand } from './commands/verify.ts';
import { HOSTS_FLAGS } from './provisioning.ts';
import { run } from './run.ts';
import { PAGE_FLAGS, withPage } from './serve-page.ts';

/** Every command by its name of one or two words. */
export const commands: Readonly<Record<string, Command>> = {
  run: {
    usage: 'run JOB.yaml',
    summary: 'run a job and follow it; the same command resumes it',
    help: `A local job runs in this process and reads local files; Ctrl-C suspends it. With --cluster, or with
the --data of a cluster node, the job runs in the cluster and reads and writes files of HyDFS. Its
scripts and the files listed under \`files\` are uploaded. It keeps running when this command ends;
\`rainstorm attach\` follows it again. With --hosts it runs on these hosts, where \`rainstorm up\`
starts a cluster if there is none.

A Python file that uses the package \`rainstorm\` is a job by itself. The files after it are its data (without any, it reads
stdin); its results go to stdout, or to the file of --to:

  rainstorm run revenue.py orders.csv --to revenue.jsonl
  rainstorm run revenue.py orders.csv --to revenue.csv --format csv

Results are lines of JSON, or with --format csv a table with a header.

A job is known by its name, that of its file unless --name gives another one: under two names one file runs over two sets
of data at the same time.

In a job file, \`file: '-'\` means stdin for a source and stdout for the sink. \`again\` in the sink says
what a new run does with the results of a finished one: fail (default), replace or append; with
new-files it reads only what no run has read, and appends.
--overwrite replaces them once; --restart discards the work of an unfinished run.`,
    flags: [
      ...REACH_FLAGS,
      ...HOSTS_FLAGS,
      'bin',
      'overwrite',
      'restart',
      'threads',
      'transport',
      'sync',
      'quiet',
      'detach',
      'print',
      'to',
      'format',
      'columns',
      'spreadsheet',
      'name',
      'ui',
      ...PAGE_FLAGS,
    ],
    optionTexts: {
      to: {
        form: '--to FILE',
        says: 'write the results of a Python file to this file, not to stdout',
      },
    },
    words: [1, Number.POSITIVE_INFINITY],
    run: withPage(run),
  },
  attach: attachCommand,
  jobs: jobsCommand,
  tasks: tasksCommand,
  'kill-task': killTaskCommand,
  scale: scaleCommand,
  stop: stopCommand,
  logs: logsCommand,
  ui: uiCommand,
  verify: verifyCommand,
  trace: traceCommand,
  clean: cleanCommand,
  ...dlqCommands,
  ...fsCommands,
  ...fsReadCommands,
  ...fsCopyCommands,
  'op new': opNewCommand,
  'op check': opCheckCommand,
  'op package': opPackageCommand,
  node: nodeCommand,
  up: upCommand,
  down: downCommand,
  ...clusterCommands,
  metrics: metricsCommand,
  licenses: licensesCommand,
};
