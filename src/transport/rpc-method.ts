import type * as z from 'zod';
import { fault } from '../core/index.ts';

/** The arguments of a method: its params, the signal that cancels it, and the bytes beside them. */
type Run<P, R> = (params: P, signal: AbortSignal, data: readonly Uint8Array[]) => R;

/** A method that peers may call. An answer or an item that is a `Bulk` carries bytes beside it. */
export type RpcMethod =
  | { readonly kind: 'unary'; readonly run: Run<unknown, Promise<unknown>> }
  | { readonly kind: 'stream'; readonly run: Run<unknown, AsyncIterable<unknown>> };

export type RpcMethods = Readonly<Record<string, RpcMethod>>;

/** A method with one answer. A fault that it throws is thrown at the caller. */
export function unary<P>(params: z.ZodType<P>, run: Run<P, Promise<unknown>>): RpcMethod {
  return {
    kind: 'unary',
    run: async (raw, signal, data) => run(checked(params, raw), signal, data),
  };
}

/** A method that answers item by item; it is asked for the next one when there is room for it. */
export function streaming<P>(params: z.ZodType<P>, run: Run<P, AsyncIterable<unknown>>): RpcMethod {
  return { kind: 'stream', run: (raw, signal, data) => run(checked(params, raw), signal, data) };
}

class ParamsInvalid extends Error {
  override readonly name = 'ParamsInvalid';
}

/** Validates params before the method sees them (V2 of `rpc-server.ts`). */
function checked<P>(schema: z.ZodType<P>, raw: unknown): P {
  const outcome = schema.safeParse(raw);
  if (outcome.success) return outcome.data;
  const [issue] = outcome.error.issues;
  throw new ParamsInvalid(`${['params', ...issue.path].join('.')}: ${issue.message}`);
}

/** What a method threw, with the method's name where its params were wrong. */
export function named(method: string, error: unknown): unknown {
  if (!(error instanceof ParamsInvalid)) return error;
  return fault('REQUEST_INVALID', { method, problem: error.message }, error);
}
