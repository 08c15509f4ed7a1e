/** Finds the options that would declare how the text of a source is read, by examining each of its first files. */
import { canonicalJson, type DraftEntry, type SourceSpec } from '../../job/index.ts';
import type { DescribedSource } from '../../operator/index.ts';
import { detectCsv, type StreamTable } from '../../records/index.ts';
import { filesOf } from './query-facts.ts';
import { type SampledJob, SourceSample } from './source-sample.ts';

const FILES_MAX = 100;

type Options = DraftEntry['options'];

interface Reader {
  /** The options of the Python call, or of the query. */
  readonly wanted: DescribedSource['options'];
  /** Null unless it reads CSV. */
  readonly table: StreamTable | null;
}

/**
 * The options of the resolved sources `numbers`, which one reader has in common. An option in which their
 * files differ is `auto`. Messages have none.
 */
export async function detectedOptions(
  job: SampledJob,
  numbers: readonly number[],
  reader: Reader,
): Promise<Options> {
  const found: (Options | null)[] = [];
  for (const index of numbers) {
    const source = job.spec.sources[index];
    found.push(await SourceSample.with(job, index, (sample) => optionsOf(sample, source, reader)));
    const files = source.pattern === true ? await filesOf(job, index) : [];
    for (const file of files.slice(0, FILES_MAX)) {
      const options = await SourceSample.ofFile(job, index, file, async (sample) => {
        const own = await sample.ownSettings();
        return own && optionsOf(sample.as(own), own, reader);
      });
      found.push(options);
    }
  }
  return commonOptions(found.filter((options) => options !== null));
}

/** Null for a file without text. */
async function optionsOf(
  sample: SourceSample,
  source: SourceSpec,
  { wanted, table }: Reader,
): Promise<Options | null> {
  const { encoding, delimiter, decimal } = source;
  if (await sample.isBlank(encoding)) return null;
  if (table === null) return { encoding };
  // The resolved source has only the names of its columns, and not where they come from.
  const { text, isAll } = await sample.text(encoding);
  const asked = { ...source, header: wanted.header, skip: wanted.skip || ('auto' as const) };
  const { hasHeader, linesAbove } = detectCsv(asked, text, isAll, table);
  const commas = typeof decimal === 'object' ? decimal.map(String).sort() : decimal;
  // Without a header, a line too many in `skip` would go unnoticed in the next file.
  const skip = hasHeader && !Array.isArray(wanted.header) ? linesAbove : 0;
  return { encoding, delimiter, header: hasHeader, skip, decimal: commas };
}

function commonOptions([first = {}, ...others]: readonly Options[]): Options {
  const common: Options = {};
  for (const [name, value] of Object.entries(first)) {
    const isShared = others.every((other) => canonicalJson(other[name]) === canonicalJson(value));
    // Without `skip`, a title of any length is recognized.
    if (name !== 'skip' || (isShared && value !== 0)) common[name] = isShared ? value : 'auto';
  }
  return common;
}
