/** `rainstorm recover`: makes a cluster from one survivor, after most voters are lost for good. */
import { resolve } from 'node:path';
import { RING_POINTS } from '../../control/index.ts';
import { plainLog, systemRandom } from '../../core/index.ts';
import { jobOfFile } from '../../job/index.ts';
import { type RecoveryReport, recover } from '../../node/index.ts';
import { nodeDisk } from '../../storage/index.ts';
import type { Command, ExitCode } from '../command.ts';
import type { CommandLine } from '../command-line.ts';
import { humanBytes, humanCount, visible } from '../format/index.ts';
import type { Io } from '../io.ts';
import { momentText, printResult } from './print.ts';

const ROLES = {
  voter: 'was a voter',
  learner: 'was a member without a vote',
  removed: 'had left the cluster or was declared dead',
} as const;

const FILE_STATUSES = {
  held: 'held',
  outdated: 'possibly outdated or cut short',
  lost: 'lost',
  corrupt: 'corrupt',
} as const;

const JOB_LOSSES = {
  incomplete: 'fails, because its logs may be incomplete',
  'maybe-stale': 'fails, because its external sources or sinks may be ahead of its logs',
} as const;

async function runRecover(line: CommandLine, io: Io): Promise<ExitCode> {
  const { data, yes, stoppedLast } = line.flags;
  const report = await recover({
    data: resolve(io.cwd, data),
    isConfirmed: yes,
    stoppedLast,
    disk: nodeDisk,
    clock: io.clock,
    random: systemRandom,
    log: plainLog(io.stderr, io.clock),
  });
  const sections = [nodeLines, fileLines, jobLines, lossLines, nextSteps].map((of) => of(report));
  const paragraphs = sections.filter((lines) => lines.length > 0).map((lines) => lines.join('\n'));
  await printResult(line, io, { text: paragraphs.join('\n\n'), json: report });
  return 0;
}

function nodeLines({ address, role, voters, decidedAt, replacedBy }: RecoveryReport): string[] {
  const lines = [`${address ?? 'This node'} ${ROLES[role]}. Voters: ${voters.join(', ')}.`];
  if (decidedAt !== null) lines.push(`Its last known decision is of ${momentText(decidedAt)} UTC.`);
  if (replacedBy !== null) {
    lines.push(`Its cluster was already recovered at ${replacedBy}; this makes a separate one.`);
  }
  return lines;
}

function fileLines({ files }: RecoveryReport): string[] {
  const listed = files.filter(({ name }) => jobOfFile(name) === null);
  const rows = listed.map(
    ({ name, bytes, status }) =>
      `  ${visible(name)} (${humanBytes(bytes)}): ${FILE_STATUSES[status]}`,
  );
  const internal = humanCount(files.length - listed.length);
  return [`Files: ${humanCount(listed.length)}, and ${internal} that belong to jobs`, ...rows];
}

function jobLines({ jobs }: RecoveryReport): string[] {
  const rows = jobs.map(
    ({ name, state, loss }) => `  ${name} (${state}): ${loss === null ? 'kept' : JOB_LOSSES[loss]}`,
  );
  return [`Jobs: ${humanCount(jobs.length)}`, ...rows];
}

function lossLines({ outcome, points }: RecoveryReport): string[] {
  if (outcome === 'not-needed') return [];
  const lines = [
    'If the cluster ran on without this node, all later files, appends and jobs are lost.',
  ];
  if (points.missing > 0) {
    const share = `${humanCount(points.missing)} of ${humanCount(RING_POINTS)} ring points`;
    lines.push(`This node has no current replica of ${share}. Any file not listed above is lost.`);
  }
  return lines;
}

function nextSteps({ outcome, folder, jobs }: RecoveryReport): string[] {
  if (outcome === 'not-needed') {
    return ['Nothing was changed: this node needs no other. Start it with `rainstorm node`.'];
  }
  if (outcome === 'recovered') {
    return [
      `Recovered. This report and any unused copies are in ${folder}.`,
      'Start this node, and then the others with --join and empty data directories.',
    ];
  }
  const lines = ['Nothing was changed. If most voters are lost for good, add --yes to recover.'];
  if (jobs.some(({ loss }) => loss === 'maybe-stale')) {
    lines.push('If the cluster never ran without this node, add --stopped-last to keep all jobs.');
  }
  return lines;
}

export const recoverCommand: Command = {
  usage: 'recover --data DIR',
  summary: 'rebuild a cluster from one stopped node after losing most voters',
  help: `Lists the files and jobs that the node holds, and what may be lost. With --yes, the node becomes
the only voter of a new cluster, which empty nodes can join. This cannot be undone: the other nodes
of the old cluster keep their data, but refuse to run. Stop them first, and recover only one node.
A job whose logs may be incomplete fails, and can only be started over.`,
  flags: ['data', 'yes', 'stoppedLast', 'json'],
  optionTexts: { yes: { form: '--yes', says: 'recover instead of only reporting' } },
  words: [0, 0],
  run: runRecover,
};
