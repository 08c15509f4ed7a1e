/** Checks the compression and the header of sinks against their other settings and their names. */
import zlib from 'node:zlib';
import { about, fault } from '../../core/index.ts';
import {
  impliedByName,
  isExtensible,
  isPipe,
  type JobSpec,
  misplacedOptions,
  type SinkSpec,
  sinkSpecs,
} from '../../job/index.ts';

/** Returns a warning for each name that promises something that its file will lack. @throws USAGE */
export function checkTextOptions(spec: JobSpec): string[] {
  for (const sink of sinkSpecs(spec)) {
    const obstacle = obstacleOf(sink);
    if (obstacle === null) continue;
    const problem = `cannot write ${isPipe(sink.file) ? 'stdout' : sink.file}: ${obstacle}`;
    throw about(sink.file, fault('USAGE', { problem }));
  }
  // Only a Python file or a query can ask for compression.
  if (!spec.stages.some(({ protocol }) => protocol === 'batch')) return [];
  return sinkSpecs(spec).flatMap((sink) => nameWarning(sink) ?? []);
}

function obstacleOf(sink: SinkSpec): string | null {
  const { file, format, compression, again, connector } = sink;
  if ((compression ?? sink.parquetCodec) === 'zstd' && zlib.createZstdCompress === undefined)
    return `Node ${process.versions.node} does not support zstd; use gzip, or Node 22.15 or newer`;
  if (format === 'parquet')
    return compression ? 'Parquet is compressed already; use a name that ends in .parquet' : null;
  if (compression !== undefined && isPipe(file))
    return `only files are compressed; name a file, or pipe the results to ${compression}`;
  if (compression === 'zstd' && connector?.options.compression === 'gzip')
    return 'it asks for both zstd and gzip; remove compression=gzip';
  const appends = again === 'append' || again === 'new-files';
  if (!appends || connector !== undefined || isExtensible(sink)) return null;
  const kind = compression === undefined ? 'a file without a header' : 'a compressed file';
  return `again=${again} appends, and ${kind} cannot be extended; write to a folder, such as out/`;
}

function nameWarning(sink: SinkSpec): string | null {
  const misplaced = misplacedOptions(sink.file);
  if (misplaced !== null) return `warning: ${sink.file}: ${misplaced}`;
  return compressionWarning(sink) ?? delimiterWarning(sink);
}

function delimiterWarning({ file, format, delimiter }: SinkSpec): string | null {
  const hasCommas = format === 'csv' && delimiter === undefined;
  if (!hasCommas || impliedByName(file).delimiter === undefined) return null;
  return `warning: ${file} will have commas instead of tabs; name it with -o, or set delimiter to '\\t' in COPY or to()`;
}

function compressionWarning(sink: SinkSpec): string | null {
  const { file, format, compression, connector, parquetCodec = 'snappy' } = sink;
  const implied = impliedByName(file);
  const promised = implied.compression ?? implied.otherCompression;
  if (promised === undefined || promised === (compression ?? connector?.options.compression))
    return null;
  if (format === 'parquet' && promised === parquetCodec) return null;
  const remedy =
    implied.compression === undefined || format === 'parquet'
      ? 'choose another name'
      : `name it with -o, or set compression to '${promised}' in COPY or to()`;
  return `warning: ${file} will not be compressed with ${promised}, although its name says so; ${remedy}`;
}
