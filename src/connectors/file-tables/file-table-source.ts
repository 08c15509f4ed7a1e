/** What the connectors of `files()` have in common, wherever their files are. */
import type { SourceSpec } from '../../job/index.ts';
import type { MirrorFacts } from '../capabilities/tables.ts';
import { needOfHistory, needsOnlyCurrentRows } from '../changes/need-of-history.ts';
import type { Endpoint } from '../connector.ts';
import { invalid } from '../external/errors.ts';
import { columnsOf, type RowOptions } from './file-rows.ts';

const KEY = ['path'];
const FACTS: MirrorFacts = {
  columns: [],
  omitted: [],
  identity: KEY,
  uniqueKeys: [{ columns: KEY, isDeferrable: false }],
  hasOwnTypes: true,
};

export const fileTableSource = {
  canReread: true,
  table: { mirrorFacts: () => FACTS, canRebuildFrom: needsOnlyCurrentRows, needOfHistory },
  declare: async ({ options }: { options: RowOptions }) => ({
    types: columnsOf(options),
    key: KEY,
  }),
  guarantee(endpoint: Endpoint<RowOptions, SourceSpec>): string {
    if (endpoint.options.envelope || !endpoint.spec.follow) return 'exactly-once';
    throw invalid(endpoint, 'plain rows cannot show that a file is gone; read it with files()');
  },
};
