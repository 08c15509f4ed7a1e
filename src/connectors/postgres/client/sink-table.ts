import { present } from '../../../core/index.ts';
import type { JobSink } from '../../../job/index.ts';
import { parseAddress, type TableName } from './address.ts';
import { sinkOptions } from './connection-options.ts';
import type { KnownDatabase } from './identity.ts';

/** The table of a job's sink, in the schema that its check has found. */
export function tableOf({ sink: { file: url, connector } }: JobSink): TableName {
  const { options, checked } = present(connector, 'a table has a connector');
  const address = parseAddress({ url, options: sinkOptions.parse(options) });
  return { schema: (checked as KnownDatabase).schema, table: address.table };
}
