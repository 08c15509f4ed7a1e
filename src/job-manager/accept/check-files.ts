/**
 * Refuses a job before it starts if one of its files ends in a row of totals, lacks a column of the others, or has renamed
 * a JSON key.
 *
 * The source task makes the same checks, also for the files that are not examined here, but it may have sent rows by then.
 */
import {
  type FileHeader,
  fileLocation,
  headerOf,
  knownKeys,
  listFiles,
  missingColumn,
  openInput,
  RenamedKeys,
  readInputList,
  TotalsCheck,
} from '../../connectors/index.ts';
import { isPipe, projectionOf, type SourceSpec } from '../../job/index.ts';
import { type SampledJob, SourceSample } from '../../job-compiler/index.ts';

/** Each file takes a few milliseconds. */
const FILES_MAX = 1000;

/** @throws SOURCE_TOTALS_UNCLEAR, SOURCE_COLUMN_MISSING, SOURCE_KEY_RENAMED */
export async function checkFiles(job: SampledJob): Promise<void> {
  for (const [index, source] of job.spec.sources.entries()) {
    if (source.pattern === true && source.connector === undefined) await checkKeys(job, index);
    const totals = new TotalsCheck(source);
    const hasHeaders = source.types !== undefined || headerOf(source).length > 0;
    const comparesColumns = hasHeaders && projectionOf(job.spec, index) !== undefined;
    if (!totals.applies && !comparesColumns) continue;
    const headers: FileHeader[] = [];
    for (const name of (await finishedFiles(job, index)).slice(0, FILES_MAX)) {
      const found = await SourceSample.ofFile(job, index, name, (sample) =>
        examined(sample, source),
      );
      if (found === null) continue;
      totals.note(found.lastRows);
      totals.end(name);
      if (found.columns.length > 0) headers.push({ name, columns: found.columns });
    }
    const refusal = missingColumn(job.spec, index, headers);
    if (refusal !== null) throw refusal;
  }
}

async function checkKeys(job: SampledJob, index: number): Promise<void> {
  const { id, spec, fs } = job;
  const keys = new RenamedKeys<{ readonly name: string; readonly isSeen?: boolean }>({
    spec,
    index,
    isAtStart: true,
    known: { read: knownKeys(fs, id, spec.sources[index].file).read },
    open: ({ name }) => openInput(fileLocation(spec, name), fs),
  });
  if (!keys.applies) return;
  const unread = (await finishedFiles(job, index)).slice(0, FILES_MAX).map((name) => ({ name }));
  const files = spec.sources[index].follow ? unread : await readInputList(job, index, fs);
  for (const file of unread) await keys.check(file, files);
}

async function finishedFiles(job: SampledJob, index: number): Promise<readonly string[]> {
  const source = job.spec.sources[index];
  if (source.connector !== undefined || isPipe(source.file)) return [];
  if (source.pattern !== true) return source.follow ? [] : [source.file];
  if (source.follow) return (await listFiles(job.spec, source, job.fs)) ?? [];
  const listed = await readInputList(job, index, job.fs);
  return listed.filter(({ isSeen }) => !isSeen).map(({ name }) => name);
}

async function examined(
  sample: SourceSample,
  source: SourceSpec,
): Promise<{ readonly columns: readonly string[]; readonly lastRows: Uint8Array } | null> {
  const parquet = await sample.parquetFields();
  if (parquet !== null) {
    return parquet.total === 0
      ? null
      : { columns: Object.keys(parquet.types), lastRows: new Uint8Array(0) };
  }
  const own = source.pattern === true ? await sample.ownSettings() : source;
  return own && { columns: headerOf(own), lastRows: await sample.as(own).lastRows() };
}
