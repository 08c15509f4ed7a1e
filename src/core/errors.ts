/** Faults: errors with a code and one finished sentence for a person; the rows are in `fault-table.ts`. */
import type { FaultDomain } from './fault-row.ts';
import { faultTable } from './fault-table.ts';

export type FaultCode = keyof typeof faultTable;

type ParameterNames<S extends string> = S extends `${string}{${infer Name}}${infer Rest}`
  ? Name | ParameterNames<Rest>
  : never;

/** The parameters that the sentence of `C` needs. */
export type FaultParameters<C extends FaultCode> = {
  readonly [K in ParameterNames<(typeof faultTable)[C]['says']>]: string | number;
};

/** Ends a parameter that is a sentence of its own, but not an ellipsis or a path such as `.` or `out/.`. */
const FULL_STOP = /(?<=[^\s./])\.$/;

/** A fault with a code from `faultTable`; `message` is the finished sentence. */
export class Fault extends Error {
  override readonly name = 'Fault';
  readonly code: FaultCode;
  readonly parameters: Readonly<Record<string, string | number>>;

  constructor(
    code: FaultCode,
    parameters: Readonly<Record<string, string | number>>,
    cause?: unknown,
  ) {
    super(sentence(code, parameters), cause === undefined ? undefined : { cause });
    this.code = code;
    this.parameters = parameters;
  }

  get domain(): FaultDomain {
    return faultTable[this.code].domain;
  }

  get exit(): 1 | 2 | 3 {
    return faultTable[this.code].exit;
  }
}

/** Makes the fault `code`; throw or reject with it. `cause` is what was caught, if anything. */
export function fault<C extends FaultCode>(
  code: C,
  parameters: FaultParameters<C>,
  cause?: unknown,
): Fault {
  return new Fault(code, parameters, cause);
}

/** The first of several faults, whose message also lists the others. */
export function combinedFault([first, ...others]: readonly Fault[]): Fault {
  if (others.length === 0) return first;
  const also = others.map(({ message }) => `\nalso, ${message}`).join('');
  return new Fault(first.code, { ...first.parameters, also }, first.cause);
}

/** True when `error` is the fault `code`. */
export function isFault(error: unknown, code?: FaultCode): error is Fault {
  return error instanceof Fault && (code === undefined || error.code === code);
}

/** The message of whatever was thrown, for the `{reason}` of a sentence. */
export function reasonOf(error: unknown): string {
  if (lacksOpenFiles(error)) return 'this process has too many open files: raise `ulimit -n`';
  if (error instanceof RangeError && error.message === 'Array buffer allocation failed') {
    return 'out of memory: close other programs, or run fewer tasks or processes';
  }
  return error instanceof Error ? error.message : String(error);
}

/** True when a file, a socket or a pipe could not be opened because of the limit of open files. */
export function lacksOpenFiles(error: unknown): boolean {
  const code = error instanceof Error && 'code' in error ? error.code : null;
  return code === 'EMFILE' || code === 'ENFILE';
}

/**
 * Any sentence may end with a position in a file, two releases that did not understand each other, and further faults.
 * A node of an earlier release may lack a parameter.
 */
function sentence(code: FaultCode, parameters: Readonly<Record<string, string | number>>): string {
  const says = `${faultTable[code].says}{position}{releases}{also}`;
  return says.replace(/\{(\w+)\}(;?)/g, (_, name: string, semicolon: string) => {
    const value = String(parameters[name] ?? '');
    return semicolon ? `${value.replace(FULL_STOP, '')};` : value;
  });
}
