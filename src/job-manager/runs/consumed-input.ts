/** Checks that all that a followed job has read is still there, and starts the job that rebuilds it at the same files. */
import {
  afterTime,
  ConsumedLogs,
  changedFile,
  connectorPosition,
  consumedBytes,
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
  urlScheme,
  walFileName,
} from '../../job/index.ts';
import { KernelPool } from '../../kernels/index.ts';
import { readSourceLog, SourceRoutes } from '../../worker/index.ts';

type Sources = RebuiltJob['sources'];

/** The sources that the job follows, with their logs, and the files that no longer have what was read from them. */
export async function consumedInput(
  fs: FileSystem,
  plan: JobPlan,
  { comparesAll = false } = {},
): Promise<{ readonly sources: Sources; readonly gone: readonly string[] }> {
  const gone: string[] = [];
  const sources: Sources[number][] = [];
  const kernels = new KernelPool({ threads: 0, log: silentLog });
  try {
    for (const [index, { file, follow, connector, reload }] of plan.spec.sources.entries()) {
      if (reload !== undefined) continue;
      const { routes } = new SourceRoutes(plan, index, []);
      const options = { plan, index, fs, kernels, routes };
      const found =
        connector === undefined && !isPipe(file) ? await locateFiles(options, comparesAll) : [];
      if (typeof found === 'string') gone.push(found);
      else if (follow) sources.push({ file, logs: found });
    }
    return { sources, gone };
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

/** `spec` of the new job `id`, whose followed sources catch up first, and whose logs begin where those of the rebuilt job did. */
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
    if (logs[0].name !== source.file) {
      const lines = logs.map(({ name, isRotated, first, after }) => ({
        name,
        ...(isRotated && { isRotated }),
        after: first === undefined ? (after ?? 0) : afterTime(first),
        ...(first && { firstPath: first.path }),
      }));
      await storeLogs(fs, { id, index }, lines);
    } else if (logs[0].first !== undefined) {
      const { path: _, ...began } = logs[0].first;
      sources[index] = { ...source, began };
    }
  }
  return { ...spec, sources };
}

/** The logs of a source, if it follows any, or the name of a file that has lost records. */
async function locateFiles(
  options: RelocateOptions & { plan: JobPlan },
  comparesAll: boolean,
): Promise<ConsumedLog[] | string> {
  const { fs, plan, index } = options;
  if (isFollowedLog(plan, index)) return locateLogs(options, await consumedLogs(fs, plan, index));
  return (await changedFile(options, await positionOf(fs, plan, index), comparesAll)) ?? [];
}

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

/** Where the job is behind the one that it rebuilds, the log is that one's, and has `first`. */
async function consumedLogs(fs: FileSystem, plan: JobPlan, index: number): Promise<ConsumedLog[]> {
  const own = await storedLogs({ plan, index, fs }, await positionOf(fs, plan, index));
  const { file } = plan.spec.sources[index];
  const inherited = (await readRebuilt(fs, plan.id))?.sources.find((one) => one.file === file);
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
): Promise<ConsumedLog[] | string> {
  const files = new ConsumedLogs(options, logs);
  const located: ConsumedLog[] = [];
  for (const log of logs) {
    if (consumedBytes(log) === 0) {
      if ((await logFileAt(files.path(log.name))) !== null) located.push(log);
      continue;
    }
    const file = await files.firstFile(log);
    if (file === null) return log.name;
    const { path, inode, size, modifiedMs } = file;
    located.push({ ...log, first: { path, inode, size, modifiedMs } });
  }
  return located;
}

export function isListener(file: string): boolean {
  return urlScheme(file)?.startsWith('http') === true;
}
