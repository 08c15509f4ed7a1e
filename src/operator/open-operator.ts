import { batchProtocol } from './batch/batch-protocol.ts';
import { lineProtocol } from './lines/line-protocol.ts';
import { PassThrough } from './pass-through.ts';
import { OperatorPool } from './pool.ts';
import { TextOperator } from './text/text-operator.ts';
import type { Operator, OperatorPoolOptions } from './types.ts';

/** The operator that speaks the protocol of its command. */
export function openOperator(options: OperatorPoolOptions): Operator {
  switch (options.command.protocol) {
    case 'lines':
      return new OperatorPool(options, lineProtocol);
    case 'batch':
      return new OperatorPool(options, (own, _, preview) => batchProtocol(own, preview));
    case 'text':
      return new TextOperator(options);
    case 'none':
      return new PassThrough(options.followsStreams === true ? 'records' : 'pairs');
  }
}
