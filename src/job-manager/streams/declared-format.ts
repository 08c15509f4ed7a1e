/**
 * Chooses the format of a sink that `to()` or COPY declares: by its options, and otherwise by its name.
 *
 * Earlier releases wrote some sinks without regard to `.gz`, `.zst` or `.tsv`: folders, and files with `format` or
 * `columns`. Those keep their bytes, unless they set `header`, `delimiter` or `compression`.
 */
import { about, fault } from '../../core/index.ts';
import {
  impliedByName,
  isParquetName,
  isTable,
  namesFiles,
  namesLocalFolder,
  namesPlugin,
  OUTPUT_NAMES,
  refuseForeignName,
  SINK_FORMATS,
  type SinkFormat,
  type TextOptions,
  urlScheme,
} from '../../job/index.ts';
import type { DescribedSink } from '../../operator/index.ts';

type Options = DescribedSink['options'];

/** @throws DESTINATION_FORMAT, USAGE */
export function declaredFormat(
  file: string,
  options: Options,
): TextOptions & { readonly format: SinkFormat } {
  if (!readsWholeName(file, options)) return { format: formatOf(file, options) };
  const implied = impliedByName(file);
  const hasCsvOption = options.header !== undefined || options.delimiter !== undefined;
  const isOpen = implied.format === undefined || implied.format === 'text';
  const wantsCsv = hasCsvOption || Boolean(options.columns?.length);
  const fallback = isOpen && wantsCsv ? 'csv' : implied.format;
  const format = formatOf(file, { ...options, format: options.format ?? fallback });
  if (hasCsvOption && (format !== 'csv' || !namesFiles(file)))
    throw refusal(file, 'header and delimiter apply only to CSV files; remove them');
  const delimiter = options.delimiter ?? implied.delimiter ?? ',';
  return {
    format,
    ...declaredCompression(file, format, options),
    ...(format === 'csv' && delimiter !== ',' && { delimiter }),
    ...(options.header === false && { omitsHeader: true }),
  };
}

function readsWholeName(file: string, options: Options): boolean {
  const { format, columns, header, delimiter, compression } = options;
  if ([header, delimiter, compression].some((option) => option !== undefined)) return true;
  const isFile = urlScheme(file) === null && !namesLocalFolder(file);
  return isFile && typeof format !== 'string' && !columns?.length;
}

/** @throws USAGE */
export function declaredCompression(
  file: string,
  format: SinkFormat,
  { compression = 'auto' }: Options,
): TextOptions {
  if (!namesFiles(file)) throw refusal(file, 'compression applies only to files; remove it');
  if (compression === 'auto') {
    const implied = impliedByName(file).compression;
    return implied ? { compression: implied } : {};
  }
  if (format === 'parquet') {
    if (compression === 'snappy') return {};
    return { parquetCodec: compression === 'none' ? 'uncompressed' : compression };
  }
  if (compression === 'snappy')
    throw refusal(file, 'Snappy applies only to Parquet; use gzip or zstd');
  return compression === 'none' ? {} : { compression };
}

function refusal(file: string, problem: string): Error {
  return about(file, fault('USAGE', { problem: `cannot write ${file}: ${problem}` }));
}

/** The declared format, or the one that the columns or the file's extension imply. The default is JSON Lines. */
function formatOf(file: string, { format, columns }: Options): SinkFormat {
  if (typeof format !== 'string' && isParquetName(file)) return 'parquet';
  const extension = namesFiles(file) ? /\.(\w+)$/.exec(file)?.[1].toLowerCase() : undefined;
  const impliesCsv = columns?.length && !isTable(file) && !namesPlugin(file);
  const wanted = format ?? (impliesCsv ? 'csv' : extension);
  // The results of a Python file are JSON lines already; `json` and `kv` would wrap them.
  const known = SINK_FORMATS.find((name) => name === wanted && name !== 'json' && name !== 'kv');
  if (known !== undefined) return known;
  if (typeof format !== 'string') refuseForeignName(file, OUTPUT_NAMES);
  return 'value';
}
