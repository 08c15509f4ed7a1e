/** `rainstorm jobs` and `rainstorm status`. */

import type { MemberRow, Service } from '../../api/index.ts';
import { humanCount, isFault, sleep, warning, warningLine } from '../../core/index.ts';
import {
  describeAbsentTasks,
  describeGaps,
  describeProgress,
  healthOf,
  type JobHealth,
  LetterCounter,
  type Losses,
  NO_LOSSES,
  readGaps,
} from '../../health/index.ts';
import {
  describeAbsentColumn,
  describeUnfitNodes,
  describeWatermark,
  isResting,
  type JobView,
  resultCount,
  shownRate,
} from '../../leader/index.ts';
import type { Command, ExitCode } from '../command.ts';
import type { CommandLine } from '../command-line.ts';
import { humanBytes, humanRate } from '../format/index.ts';
import { type Io, write } from '../io.ts';
import { renderTables, tablesCondition } from '../table-status.ts';
import { countOf, momentText, printJson, printListing, type Shown } from './print.ts';
import { printRows, ROW_FORMAT_OPTION, rowFormatOf } from './print-rows.ts';
import { ask, hasOwnerLeft, REACH_FLAGS } from './reach.ts';

/** How long a listing waits for the files of a cluster, once it has the jobs. */
const SIZES_MS = 2000;

interface StoredFacts {
  /** What the job keeps in HyDFS; null if its files cannot be reached. */
  readonly bytes: number | null;
  readonly losses: Losses | null;
}

const UNREACHABLE: StoredFacts = { bytes: null, losses: null };
const NOTHING_STORED: StoredFacts = { bytes: 0, losses: NO_LOSSES };

interface ListedJob extends JobView, Pick<StoredFacts, 'bytes'> {
  /** What it has skipped because of `onGap`; absent for nothing. */
  readonly gaps?: readonly string[];
  /** The open dead letters that its results lack. */
  readonly deadLetters: number;
  readonly health: JobHealth;
}

const jobColumns: readonly Shown<ListedJob>[] = [
  { title: 'JOB', cell: ({ job }) => job.slice(0, 8) },
  { title: 'NAME', cell: ({ name }) => name },
  { title: 'STATE', cell: ({ state }) => state },
  { title: 'SUBMITTED', cell: ({ submittedAt }) => momentText(submittedAt) },
  { title: 'ENDED', cell: ({ endedAt }) => momentText(endedAt) },
  { title: 'IN', align: 'right', cell: (job) => countOf(job.stages.at(0), 'in') },
  { title: 'OUT', align: 'right', cell: (job) => resultsOf(job) },
  { title: 'RATE', align: 'right', cell: rateOf },
  {
    title: 'DISK',
    align: 'right',
    cell: ({ bytes }) => (bytes === null ? null : humanBytes(bytes)),
  },
  // Further lines, such as a traceback, are in `logs` and --json.
  {
    title: 'REASON',
    cell: (job) => job.reason?.split('\n', 1)[0] ?? withMissingRecords(job, conditionOf(job)),
  },
];

const EXPORTED_COLUMNS = [
  'job',
  'name',
  'state',
  'submittedAt',
  'endedAt',
  'bytes',
  'reason',
] as const;

function conditionOf(job: ListedJob): string | null {
  const { health } = job;
  const { reason } = health.keepingUp;
  if (reason === 'outage' || reason === 'stale-view') return describeProgress(job, health);
  return (
    describeUnfitNodes(job).at(0) ??
    buildOf(job) ??
    tablesCondition(job) ??
    delayOf(job) ??
    eventTimeOf(job)
  );
}

function delayOf(job: ListedJob): string | null {
  const { health } = job;
  const { reason } = health.keepingUp;
  if (reason !== 'behind' && reason !== 'stalled') return describeAbsentTasks(job, health);
  return [describeProgress(job, health), eventTimeOf(job)].filter(Boolean).join('; ');
}

function withMissingRecords(
  { deadLetters, lost, health, absentColumns = [] }: ListedJob,
  condition: string | null,
): string | null {
  const failed = `${humanCount(deadLetters)} failed ${deadLetters === 1 ? 'record' : 'records'}`;
  const texts = [
    ...(deadLetters === 0 ? [] : [failed]),
    ...(lost === undefined ? [] : [`${humanCount(lost)} lost at the source`]),
    ...(health.gaps === 0 ? [] : [describeGaps(health)]),
    ...absentColumns.map(describeAbsentColumn),
    ...(condition === null ? [] : [condition]),
  ];
  return texts.length === 0 ? null : texts.join('; ');
}

function eventTimeOf({ watermark, late }: JobView): string | null {
  const texts = [
    ...(watermark === undefined ? [] : [describeWatermark(watermark)]),
    ...(late === undefined ? [] : [`${humanCount(late)} dropped as late`]),
  ];
  return texts.length === 0 ? null : texts.join('; ');
}

function buildOf({ isPending, replaces = '' }: JobView): string | null {
  return isPending ? `catching up, to replace ${replaces.slice(0, 8)}` : null;
}

/** That of the first stage which is still at work; null for a job that does not run. */
function rateOf({ state, stages }: JobView): string | null {
  const stage = stages.find(({ done, tasks }) => done < tasks);
  return isResting(state) ? null : humanRate(stage === undefined ? 0 : shownRate(stage));
}

async function jobs(line: CommandLine, io: Io): Promise<ExitCode> {
  const [, wanted] = line.words;
  const format = rowFormatOf(line.flags);
  const request = async (service: Service): Promise<readonly ListedJob[]> => {
    const one = wanted === undefined ? null : await service.job(wanted);
    return (await listJobs(service, io)).filter(({ job }) => one === null || job === one.job);
  };
  const rows = await ask(line, io, request, { brief: true });
  if (format === null) {
    await printListing(line, io, { rows, columns: jobColumns, none: 'no jobs yet' });
    if (line.words[0] === 'status') await printTables(io, rows);
  } else if (format === 'json' && wanted !== undefined) await printJson(io, rows[0]);
  else await printRows(io, format, rows, EXPORTED_COLUMNS);
  return 0;
}

/** With several mirrors, the list of jobs sums up each, and `status JOB` has its tables. */
async function printTables(io: Io, rows: readonly ListedJob[]): Promise<void> {
  const [tables, ...others] = rows.flatMap((job) => (job.tables === undefined ? [] : [job.tables]));
  if (tables === undefined || others.length > 0) return;
  await write(io.stdout, `\n${renderTables(tables, io.terminal('stdout'))}\n`);
}

/** A cluster whose files cannot be reached still says what its jobs do. */
export async function listJobs(service: Service, io: Io): Promise<readonly ListedJob[]> {
  const members = await membersOf(service);
  await warnOfDisks(members, io);
  const { views, known } = await (members.length > 0 ? askCluster(service, io) : askLocal(service));
  return views.map((view) => {
    const facts = known === null ? UNREACHABLE : (known.get(view.job) ?? NOTHING_STORED);
    const { bytes, losses } = facts;
    const health = healthOf(view, losses);
    const skipped = losses !== null && losses.gaps.length > 0 && { gaps: losses.gaps };
    return { ...view, bytes, ...skipped, deadLetters: health.deadLetters, health };
  });
}

interface Listing {
  readonly views: readonly JobView[];
  /** By job; null if the files cannot be read. */
  readonly known: ReadonlyMap<string, StoredFacts> | null;
}

/** The files come first: if their owner exits meanwhile, the request for the jobs fails too, and `ask` repeats both. */
async function askLocal(service: Service): Promise<Listing> {
  const known = await storedFacts(service).catch((error: unknown) => {
    if (hasOwnerLeft(error)) throw error;
    return null; // `fs ls` says which file cannot be read
  });
  return { views: await service.jobs(), known };
}

async function askCluster(service: Service, { clock }: Io): Promise<Listing> {
  // This fails if files cannot be reached; `fs ls` says which.
  const stored = storedFacts(service).catch(() => null);
  const views = await service.jobs();
  const late = new AbortController();
  const known = await Promise.race([stored, sleep(clock, SIZES_MS, late.signal).then(() => null)]);
  late.abort();
  return { views, known };
}

async function storedFacts(service: Service): Promise<Map<string, StoredFacts>> {
  const facts = new Map<string, StoredFacts>();
  for (const { job, bytes, hasLetters, hasWarnings } of await service.sizes()) {
    const letters = hasLetters ? await new LetterCounter(job).count(service) : NO_LOSSES.letters;
    const gaps = hasWarnings ? await readGaps(service, job) : [];
    facts.set(job, { bytes, losses: { letters, gaps } });
  }
  return facts;
}

/** Empty without a cluster. */
async function membersOf(service: Service): Promise<readonly MemberRow[]> {
  const members = await service.members?.().catch((error: unknown) => {
    if (isFault(error, 'REQUEST_UNKNOWN')) return []; // a local run
    throw error;
  });
  return members ?? [];
}

/** Comes before the jobs, which a cluster with failed disks may be unable to list. */
async function warnOfDisks(members: readonly MemberRow[], io: Io): Promise<void> {
  for (const { address, status, disk } of members) {
    if (disk === undefined) continue;
    const effect = status === 'alive' ? 'jobs may stall' : 'that node is offline';
    const message = warning('DISK_UNHEALTHY', { address, disk, effect });
    await write(io.stderr, `${warningLine(message)}\n`);
  }
}

export const jobsCommand: Command = {
  usage: 'jobs',
  summary: 'list jobs with their state, counts and rate',
  flags: [...REACH_FLAGS, 'json', 'format'],
  optionTexts: { format: ROW_FORMAT_OPTION },
  words: [0, 0],
  run: jobs,
};

export const statusCommand: Command = {
  ...jobsCommand,
  usage: 'status [JOB]',
  summary: 'show the state, counts and rate of one job, or of all, and the tables of a mirror',
  words: [0, 1],
};

function resultsOf({ stages }: JobView): string | null {
  const count = resultCount(stages);
  return count === undefined ? null : humanCount(count);
}
