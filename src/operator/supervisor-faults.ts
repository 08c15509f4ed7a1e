/**
 * The faults with which a supervisor gives up on its operator. A caller passes the specific
 * parameters, and `supervisorFault` adds the operator's name and the end of its stderr.
 */
import { type Fault, type FaultCode, type FaultParameters, fault } from '../core/index.ts';
import { deletedPackageFault } from './command/bundled.ts';
import { operatorName } from './command/resolve-operator.ts';
import type { Refusal } from './protocol.ts';
import { startTrace } from './start-trace.ts';
import { quoteTrace } from './stderr-tail.ts';
import type { OperatorCommand } from './types.ts';

export type SupervisorFault = Extract<
  FaultCode,
  | 'OPERATOR_START_FAILED'
  | 'OPERATOR_PROTOCOL'
  | 'OPERATOR_ANSWER_TOO_LONG'
  | 'OPERATOR_TOO_MANY_ANSWERS'
  | 'OPERATOR_CLOSED_STDOUT'
  | 'OPERATOR_STATE_REFUSED'
  | 'OPERATOR_SOURCE_REFUSED'
  | 'OPERATOR_STATE_UNDECLARED'
  | 'OPERATOR_RETRY_UNSAFE'
  | 'OPERATOR_STATE_INCOMPATIBLE'
  | 'OPERATOR_STATE_UNREADABLE'
  | 'OPERATOR_SPILL_FAILED'
  | 'NODE_MEMORY_EXHAUSTED'
  | 'OPERATOR_GRAPH_REFUSED'
  | 'QUERY_TYPE_TOO_NARROW'
  | 'SOURCE_CHANGED'
  | 'OPERATOR_CRASH_UNTRACED'
  | 'OPERATOR_STOPPED_EARLY'
  | 'OPERATOR_CRASHES_ALWAYS'
  | 'OPERATOR_BUFFERS_OUTPUT'
  | 'OPERATOR_REBUILD_FAILED'
  | 'OPERATOR_END_FAILED'
>;

/** The parameters of a fault's message that the caller has to pass. */
export type SupervisorFaultParameters<C extends SupervisorFault> = Omit<
  FaultParameters<C>,
  'operator' | 'trace' | 'excerpt'
> & {
  /** Instead of the stderr of the present process. */
  readonly trace?: string;
};

export type Fail = <C extends SupervisorFault>(
  code: C,
  parameters: SupervisorFaultParameters<C>,
) => void;

/** Stands for the record's key in a message about output after the end of input. */
export const AT_THE_END = '(none: the input had ended)';

/** The fault for each reason that a Python process can give for refusing to continue. */
export const REFUSAL_FAULTS = {
  state: 'OPERATOR_STATE_REFUSED',
  source: 'OPERATOR_SOURCE_REFUSED',
  'own-state': 'OPERATOR_STATE_UNDECLARED',
  retry: 'OPERATOR_RETRY_UNSAFE',
  grouping: 'OPERATOR_STATE_INCOMPATIBLE',
  load: 'OPERATOR_STATE_UNREADABLE',
  spill: 'OPERATOR_SPILL_FAILED',
  graph: 'OPERATOR_GRAPH_REFUSED',
  types: 'QUERY_TYPE_TOO_NARROW',
} as const satisfies Record<Exclude<Refusal['cause'], 'changed'>, SupervisorFault>;

/** The start of DuckDB's excerpt of a query, which has a caret under the error. */
const QUERY_EXCERPT = /\n+LINE \d+: /;

/** If `reason` ends with an excerpt of a query, that is moved behind the message's advice. */
export function refusedGraph(operator: string, reason: string): Fault {
  const at = reason.search(QUERY_EXCERPT);
  if (at === -1) return fault('OPERATOR_GRAPH_REFUSED', { operator, reason, excerpt: '' });
  const problem = reason.slice(0, at).replace(/\.$/, '');
  return fault('OPERATOR_GRAPH_REFUSED', { operator, reason: problem, excerpt: reason.slice(at) });
}

/** The fault with the operator's name and, unless `parameters` has another trace, the end of its stderr. */
export function supervisorFault<C extends SupervisorFault>(
  code: C,
  parameters: SupervisorFaultParameters<C>,
  from: { readonly command: OperatorCommand; readonly stderr: string },
): Fault {
  const deleted = deletedPackageFault(from.command.env);
  if (deleted !== null) return deleted;
  const operator = operatorName(from.command);
  if (code === 'OPERATOR_GRAPH_REFUSED' && 'reason' in parameters)
    return refusedGraph(operator, String(parameters.reason));
  const isStart = code === 'OPERATOR_START_FAILED';
  const trace = isStart ? startTrace(from.stderr, operator) : quoteTrace(from.stderr);
  return fault(code, { operator, trace, ...parameters } as unknown as FaultParameters<C>);
}
