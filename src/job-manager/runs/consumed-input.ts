/**
 * Checks that the files which a job has read still have that content, so that a *rebuild* (a new job that
 * computes the same results again) can read them too.
 *
 * Here a *log* is a followed file such as `app.log`, together with the files into which it has been
 * rotated. The rebuild must begin each log at the file where the earlier job began, which may be
 * `app.log.2` by now.
 */
import {
  afterTime,
  ConsumedLogs,
  changedFile,
  connectorPosition,
  consumedBytes,
  headOf,
  isCatchingUp,
  isFollowedLog,
  logFileAt,
  type RelocateOptions,
  type SourcePosition,
  storedLogs,
  storeLogs,
} from '../../connectors/index.ts';
import { silentLog } from '../../core/index.ts';
import { type FileSystem, lengthOf } from '../../hydfs/index.ts';
import {
  type ConsumedLog,
  isPipe,
  type JobPlan,
  type JobSpec,
  type RebuiltJob,
  readerOfSource,
  readRebuilt,
  traitsOf,
  walFileName,
} from '../../job/index.ts';
import { KernelPool } from '../../kernels/index.ts';
import { readSourceLog, SourceRoutes } from '../../worker/index.ts';

type Sources = RebuiltJob['sources'];

type Located = { readonly logs: ConsumedLog[] } | { readonly changedFile: string };

/** Returns the followed sources with their logs, and the files that no longer have what the job has read. */
export async function consumedInput(
  fs: FileSystem,
  plan: JobPlan,
  { comparesAll = false } = {},
): Promise<{ readonly sources: Sources; readonly gone: readonly string[] }> {
  const gone: string[] = [];
  const sources: Sources[number][] = [];
  const kernels = new KernelPool({ threads: 0, log: silentLog });
  try {
    for (const [index, source] of plan.spec.sources.entries()) {
      const { file, follow, connector, reload, isRemoved } = source;
      if (reload !== undefined || isRemoved) continue;
      const { routes } = new SourceRoutes(plan, index, []);
      const options = { plan, index, fs, kernels, routes };
      const readsFiles = connector === undefined && !isPipe(file);
      const found: Located = readsFiles ? await locateFiles(options, comparesAll) : { logs: [] };
      if ('changedFile' in found) gone.push(found.changedFile);
      else if (follow) sources.push({ file, logs: found.logs });
    }
    return { sources, gone };
  } finally {
    await kernels.close();
  }
}

/** Whether all that the job has read from a single followed log has been rotated away or replaced. */
export async function hasOtherContent(
  fs: FileSystem,
  plan: JobPlan,
  index: number,
): Promise<boolean> {
  const position = await positionOf(fs, plan, index);
  if (position === null) return false;
  const log = { name: plan.spec.sources[index].file, position };
  const kernels = new KernelPool({ threads: 0, log: silentLog });
  try {
    const { routes } = new SourceRoutes(plan, index, []);
    return !(await new ConsumedLogs({ plan, index, kernels, routes }, [log]).isInLiveFile(log));
  } finally {
    await kernels.close();
  }
}

/** Whether the job rebuilds another one, and has not yet read as far as that one. */
export async function isRereading(fs: FileSystem, plan: JobPlan): Promise<boolean> {
  for (const [index, { isReread, connector }] of plan.spec.sources.entries()) {
    if (!isReread || readerOfSource(plan.spec, index) !== index) continue;
    const position = await positionOf(fs, plan, index);
    if (isCatchingUp(connector ? connectorPosition(position) : position)) return true;
  }
  return false;
}

/** Makes the followed sources of the new job `id` begin where those of the rebuilt job did, and catch up first. */
export async function withFirstFiles(
  fs: FileSystem,
  { id, spec }: Pick<JobPlan, 'id' | 'spec'>,
  rebuilt: RebuiltJob,
): Promise<JobSpec> {
  const sources = spec.sources.map((source) =>
    source.follow && rebuilt.sources.some(({ file }) => file === source.file)
      ? { ...source, isReread: true }
      : source,
  );
  for (const [index, source] of sources.entries()) {
    const logs = rebuilt.sources.find(({ file }) => file === source.file)?.logs ?? [];
    if (logs.length === 0 || !source.follow) continue;
    // A pattern keeps its logs in a stored list. A single log has its first file in the spec.
    const isPattern = logs[0].name !== source.file;
    if (isPattern) {
      const lines = logs.map(({ name, isRotated, first, after }) => ({
        name,
        ...(isRotated && { isRotated }),
        after: first === undefined ? (after ?? 0) : afterTime(first),
        ...(first && { firstPath: first.path }),
      }));
      await storeLogs(fs, { id, index }, lines);
    } else if (logs[0].first !== undefined) {
      const { path, ...first } = logs[0].first;
      sources[index] = { ...source, began: { ...first, head: await headOf(path) } };
    }
  }
  return { ...spec, sources };
}

/** The logs of a source, if it follows any, or the name of a file that has lost records. */
async function locateFiles(
  options: RelocateOptions & { plan: JobPlan },
  comparesAll: boolean,
): Promise<Located> {
  const { fs, plan, index } = options;
  if (isFollowedLog(plan, index)) return locateLogs(options, await consumedLogs(fs, plan, index));
  const changed = await changedFile(options, await positionOf(fs, plan, index), comparesAll);
  return changed === null ? { logs: [] } : { changedFile: changed };
}

/** The last logged position of the source `index`, or null if it has none. */
export async function positionOf(
  fs: FileSystem,
  plan: JobPlan,
  index: number,
): Promise<SourcePosition | null> {
  const name = walFileName({ job: plan.id, stage: 0, index });
  if ((await lengthOf(fs, name)) === null) return null;
  const { state } = await readSourceLog(fs, name, 0);
  return state?.progress.position ?? null;
}

/** How far each log has been read: by this job or, if that was further, by the job that it rebuilds. */
async function consumedLogs(fs: FileSystem, plan: JobPlan, index: number): Promise<ConsumedLog[]> {
  const own = await storedLogs({ plan, index, fs }, await positionOf(fs, plan, index));
  const { file } = plan.spec.sources[index];
  const inherited = (await readRebuilt(fs, plan.id))?.sources.find(
    (source) => source.file === file,
  );
  const earlier = new Map(inherited?.logs.map((log) => [log.name, log]));
  return own.map((log) => {
    const before = earlier.get(log.name) ?? log;
    return consumedBytes(before) > consumedBytes(log) ? before : log;
  });
}

/** The logs with their first files, or the name of one that has lost records. */
async function locateLogs(
  options: RelocateOptions,
  logs: readonly ConsumedLog[],
): Promise<Located> {
  const files = new ConsumedLogs(options, logs);
  const located: ConsumedLog[] = [];
  for (const log of logs) {
    if (consumedBytes(log) === 0) {
      if ((await logFileAt(files.path(log.name))) !== null) located.push(log);
      continue;
    }
    const file = await files.firstFile(log);
    if (file === null) return { changedFile: log.name };
    const { path, inode, size, modifiedMs } = file;
    located.push({ ...log, first: { path, inode, size, modifiedMs } });
  }
  return { logs: located };
}

/** Whether a source receives HTTP requests, which cannot be read again. */
export function isListener(file: string): boolean {
  return traitsOf(file).holds === 'requests';
}
