export { parquetMetadata, parquetSchema } from 'hyparquet';
export { parquetHeader } from 'hyparquet/src/column.js';
export { DEFAULT_PARSERS, parseFloat16 } from 'hyparquet/src/convert.js';
export { decompressPage, readDataPage } from 'hyparquet/src/datapage.js';
export { readPlain } from 'hyparquet/src/plain.js';
export { deserializeTCompactProtocol } from 'hyparquet/src/thrift.js';

import { compressors } from 'hyparquet-compressors';

export { decompressLz4, decompressLz4Raw } from 'hyparquet-compressors';
export { ByteWriter, ParquetWriter } from 'hyparquet-writer';
export { writePageHeader } from 'hyparquet-writer/src/datapage.js';
export { writeMetadata } from 'hyparquet-writer/src/metadata.js';

export const decompressSnappy = compressors.SNAPPY as NonNullable<typeof compressors.SNAPPY>;
