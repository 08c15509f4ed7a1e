import type { FieldRef, LogFormat, SinkFormat } from '../../job/index.ts';
import type { TupleRoutes } from '../../kernels/index.ts';

/** Where outputs go: partitioned over the consumer tasks, or as lines into the sink. */
export type OutputShape =
  | { readonly kind: 'partition'; readonly routes: TupleRoutes }
  | {
      readonly kind: 'lines';
      readonly format: SinkFormat;
      readonly columns: readonly string[];
      readonly objectsOnly?: boolean;
      readonly formulaColumns?: readonly string[];
      readonly expectedColumns: readonly string[];
      readonly undecidedColumns: readonly string[];
      readonly log: LogFormat;
      readonly controls: boolean;
      readonly compressesCopy: boolean;
      readonly keyBy: readonly FieldRef[];
      readonly requiresKey: boolean;
      readonly keysByValue: boolean;
      readonly omitsKeys: boolean;
    };
