/**
 * Looks for the fields that a job names in its sources, before anything is read: `keyBy` of any stage, and
 * the columns of `project`.
 *
 * 1. A name that the sources cannot have is refused. A table has the columns of its header. Lines have names
 *    only if they are JSON: when none of the first ones is, none is expected later.
 * 2. A field that none of the first records has is pointed out: later ones may have it.
 * 3. Only stages that get the values of the sources unchanged can be judged: those with nothing
 *    but filters upstream. At the others, missing fields show when the job ends.
 * 4. One source that may have the field is enough.
 * 5. What a Python file needs of a table, each source has to have: without it no record gets through.
 */
import type { ConnectorHost } from '../../connectors/index.ts';
import { fault, truncate } from '../../core/index.ts';
import type { FileSystem } from '../../hydfs/index.ts';
import {
  type FieldRef,
  type JobSpec,
  type StageSpec,
  sourcesReaching,
  upstreamOf,
} from '../../job/index.ts';
import { whyNoColumn } from '../../records/index.ts';
import { streamReader } from '../streams/source-readers.ts';
import { type FirstRecords, SourceSample } from './source-sample.ts';

/** Characters of a line, or of the names of columns, that are shown. */
const SHOWN_CHARS_MAX = 80;

interface Job {
  readonly id: string;
  readonly spec: JobSpec;
  readonly fs: FileSystem;
  readonly host?: ConnectorHost;
}

/** A stage, and the numbers of the sources whose records reach it. */
interface Reader {
  readonly stage: string;
  readonly sources: readonly number[];
}

/**
 * Checks the fields of a settled job; gives a sentence for each one that no record has so far (2).
 * @param bundled per stage the name of its bundled operator, null for a script of the user
 * @param columns by source, what the streams that read it need of a table
 * @throws FIELD_UNKNOWN (1)
 */
export async function checkFields(
  job: Job,
  bundled: readonly (string | null)[],
  columns: readonly (readonly string[])[] = [],
): Promise<readonly string[]> {
  const { stages } = job.spec;
  for (const [source, needed] of columns.entries()) {
    const stage = (streamReader(job.spec, source) ?? stages[0]).name;
    for (const field of needed) {
      // Every source must have the columns that the Python file needs from it (5).
      const reason = await whyNot(job, source, field);
      if (reason !== null) throw fault('FIELD_UNKNOWN', { stage, field, reason });
    }
  }
  const notes: string[] = [];
  for (const [i, stage] of stages.entries()) {
    if (upstreamOf(stages, i + 1).some((input) => stages[input - 1].type !== 'filter')) continue;
    const reader = { stage: stage.name, sources: sourcesReaching(job.spec, i + 1) };
    const partitions = reader.sources.flatMap(
      (source) => job.spec.sources[source].partitions ?? [],
    );
    const fields = fieldsOf(stage, bundled[i]).filter(
      (field) => !partitions.some(({ name }) => name === field),
    );
    for (const field of fields) {
      if (typeof field === 'string') await checkName(job, reader, field);
    }
    if (fields.length > 0) notes.push(...(await absentFields(job, reader, fields)));
  }
  return notes;
}

/** `project` takes numbers and names; both may be keys of other records. */
function fieldsOf({ keyBy, args }: StageSpec, bundled: string | null): readonly FieldRef[] {
  if (bundled !== 'project') return keyBy;
  const columns = args.filter((text) => text !== '--key');
  return [...keyBy, ...columns.map((text) => (/^\d+$/.test(text) ? Number(text) : text))];
}

/** Warns of fields that none of the first records has. Later records may still have them (2). */
async function absentFields(
  job: Job,
  { stage, sources }: Reader,
  fields: readonly FieldRef[],
): Promise<string[]> {
  const looked: FirstRecords[] = [];
  for (const i of sources) {
    const records = await SourceSample.with(job, i, (sample) => sample.records(fields));
    if (records.count > 0) looked.push(records);
  }
  const [first] = looked;
  if (first === undefined) return [];
  const absent = fields.filter((_, i) =>
    looked.every(({ count, missing }) => missing[i] === count),
  );
  const shown = truncate(first.first ?? '', SHOWN_CHARS_MAX);
  return absent.map((field) => {
    const name = typeof field === 'number' ? `column ${field} (counted from 0)` : `'${field}'`;
    return `${stage} uses ${name}, which none of the first records has; the first record is ${shown}`;
  });
}

async function checkName(job: Job, { stage, sources }: Reader, field: string): Promise<void> {
  let first: string | null = null;
  for (const i of sources) {
    const reason = await whyNot(job, i, field);
    if (reason === null) return;
    first ??= reason;
  }
  throw fault('FIELD_UNKNOWN', { stage, field, reason: first ?? '' });
}

/** Why source number `index` cannot have the field, with the remedy; null when it may have it. */
async function whyNot(job: Job, index: number, field: string): Promise<string | null> {
  const { file, format, header, encoding } = job.spec.sources[index];
  if (format === 'json') return null;
  if (format !== 'lines') {
    if (!Array.isArray(header) || header.includes(field) || /^\d+_*$/.test(field)) return null;
    const isBlank = (sample: SourceSample): Promise<boolean> => sample.isBlank(encoding);
    if (header.length === 1 && (await SourceSample.with(job, index, isBlank))) return null; // no record lacks the field
    return whyNoColumn(file, header, field);
  }
  const { text } = await SourceSample.with(job, index, (sample) => sample.text(encoding));
  const lines = Buffer.from(text).toString().split(/\r?\n/);
  const example = lines.find((line) => line !== '');
  if (example === undefined || lines.some((line) => line.startsWith('{'))) return null;
  return `the lines of ${file} have no named fields (${truncate(example, SHOWN_CHARS_MAX)}); set \`format: csv\` on the source to use the names in its header, or give the column number, counted from 0`;
}
