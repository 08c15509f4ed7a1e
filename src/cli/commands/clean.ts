/** `rainstorm clean`: gives back the disk that ended jobs use. */

import type { Service } from '../../api/index.ts';
import { isLive } from '../../control/index.ts';
import { fault } from '../../core/index.ts';
import type { JobView } from '../../leader/index.ts';
import type { Command, ExitCode } from '../command.ts';
import type { CommandLine } from '../command-line.ts';
import { humanBytes, humanCount } from '../format/index.ts';
import { type Io, write } from '../io.ts';
import { momentText, printListing, type Shown } from './print.ts';
import { ask, REACH_FLAGS } from './reach.ts';

interface Cleanable {
  readonly job: string;
  /** Null for what is left of a job that is forgotten, as is `state`. */
  readonly name: string | null;
  readonly state: JobView['state'] | null;
  readonly endedAt: number | null;
  /** What can be removed. */
  readonly bytes: number;
  readonly removed: boolean;
}

const columns: readonly Shown<Cleanable>[] = [
  { title: 'JOB', cell: ({ job }) => job.slice(0, 8) },
  { title: 'NAME', cell: ({ name }) => name },
  { title: 'STATE', cell: ({ state }) => state ?? 'forgotten' },
  { title: 'ENDED', cell: ({ endedAt }) => momentText(endedAt) },
  { title: 'SIZE', align: 'right', cell: ({ bytes }) => humanBytes(bytes) },
];

async function clean(line: CommandLine, io: Io): Promise<ExitCode> {
  const [, ...wanted] = line.words;
  const { yes } = line.flags;
  const rows = await ask(line, io, async (service) => {
    const found = await cleanable(service, wanted);
    if (!yes) return found;
    const cleaned: Cleanable[] = [];
    for (const row of found) {
      cleaned.push({ ...row, bytes: await service.clean(row.job), removed: true });
    }
    return cleaned;
  });
  await printListing(line, io, { rows, columns, none: 'no finished job has files to remove' });
  if (rows.length === 0) return 0;
  const bytes = humanBytes(rows.reduce((sum, row) => sum + row.bytes, 0));
  const jobs = rows.length === 1 ? 'one job' : `${humanCount(rows.length)} jobs`;
  const text = yes
    ? `Removed ${bytes} from ${jobs}`
    : `Nothing was removed; add --yes to remove ${bytes} from ${jobs}`;
  await write(io.stderr, `${text}\n`);
  if (yes && rows.some(({ state }) => state === 'finished'))
    await write(io.stderr, 'A finished job keeps its output and its entry in `rainstorm jobs`\n');
  return 0;
}

/**
 * What can be removed of the jobs `wanted`, or of all.
 * @throws JOB_UNKNOWN, JOB_NOT_ENDED
 */
async function cleanable(service: Service, wanted: readonly string[]): Promise<Cleanable[]> {
  const named = new Set<string>();
  for (const each of wanted) {
    const { job, name, state } = await service.job(each);
    if (isLive(state)) throw fault('JOB_NOT_ENDED', { name, job: job.slice(0, 8), state });
    named.add(job);
  }
  const views = new Map((await service.jobs()).map((view) => [view.job, view]));
  const sizes = await service.sizes();
  return sizes
    .filter(({ job, bytes }) => bytes > 0 && (named.size === 0 || named.has(job)))
    .map(({ job, name, bytes, spare }) => {
      const { state = null, endedAt = null } = views.get(job) ?? {};
      const removable = state === 'failed' && named.has(job) ? bytes : spare;
      return { job, name, state, endedAt, bytes: removable, removed: false };
    })
    .filter((row) => row.bytes > 0);
}

export const cleanCommand: Command = {
  usage: 'clean [JOB...]',
  summary: 'list the disk space of finished jobs; free it with --yes',
  help: `Removes the logs of finished jobs and their internal copy of the results, which only
\`rainstorm verify\` reads. Output files, dead letters and the entries in \`rainstorm jobs\` are kept.
Running and suspended jobs are never cleaned. A failed job can be resumed, so it is skipped unless
you name it, in which case it is deleted entirely. Logs are also removed automatically once the
job's \`retention\` period has passed (7 days by default).`,
  flags: [...REACH_FLAGS, 'yes', 'json'],
  words: [0, Number.POSITIVE_INFINITY],
  run: clean,
};
