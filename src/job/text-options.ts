/** How a sink writes its files. Only the encoder reads these options: the output log is the same without them. */

export const SINK_COMPRESSIONS = ['gzip', 'zstd'] as const;

export type SinkCompression = (typeof SINK_COMPRESSIONS)[number];

export const PARQUET_CODECS = ['uncompressed', ...SINK_COMPRESSIONS] as const;

export type ParquetCodec = (typeof PARQUET_CODECS)[number];

export interface TextOptions {
  /** With `parquet`: the compression of its pages. Default: Snappy. */
  readonly parquetCodec?: ParquetCodec | undefined;
  /** Of a whole text file. */
  readonly compression?: SinkCompression | undefined;
  /** The user has chosen no compression, although the name implies one. */
  readonly isUncompressed?: true | undefined;
  /** With `csv`: one ASCII character. Default: a comma. */
  readonly delimiter?: string | undefined;
  /** With `csv`: the file has no header row. */
  readonly omitsHeader?: true | undefined;
}

type Encoded = TextOptions & { readonly format: string };

/** Whether a file is valid only with its trailer, so that new results need a new file. */
export function isWrittenWhole({ format, compression }: Encoded): boolean {
  return format === 'parquet' || compression !== undefined;
}

/** Whether another job can append to the file. Without a header, it could not know the columns. */
export function isExtensible(sink: Encoded): boolean {
  return !isWrittenWhole(sink) && !sink.omitsHeader;
}

/** The format with its options, as in `csv, delimiter ";", gzip`. */
export function describeFormat(sink: Encoded): string {
  const { format, delimiter, omitsHeader, compression, parquetCodec } = sink;
  const options = [
    delimiter && `delimiter ${JSON.stringify(delimiter)}`,
    omitsHeader && 'no header',
    compression ?? parquetCodec,
  ];
  return [format, ...options.filter((option) => option !== undefined)].join(', ');
}
