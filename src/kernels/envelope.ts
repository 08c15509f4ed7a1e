import { AssertionFailure, Fault, type FaultCode, spareBytes } from '../core/index.ts';
import type { KernelArgs, KernelName, KernelResult } from './calls.ts';

/** What a pool thread is given. Buffers travel both ways for reuse, because fresh memory costs more than a copy. */
export interface KernelCall<N extends KernelName> {
  readonly args: KernelArgs<N>;
  /** the buffers of `args` that came from `spareBytes`, to be returned */
  readonly borrowed: readonly ArrayBuffer[];
  /** spare buffers in place of those that left with earlier results */
  readonly replacements: readonly ArrayBuffer[];
}

/** What comes back from a pool thread. */
export type Envelope<N extends KernelName> =
  | {
      readonly kind: 'result';
      readonly result: KernelResult<N>;
      /** its buffers that came from `spareBytes` */
      readonly reusable: readonly ArrayBuffer[];
      /** copies of the input that the thread has finished with */
      readonly free: readonly ArrayBuffer[];
    }
  | {
      readonly kind: 'fault';
      readonly code: FaultCode;
      readonly parameters: Readonly<Record<string, string | number>>;
    }
  | { readonly kind: 'assertion'; readonly claim: string };

/** The result, or the error as it would have been thrown inline. */
export function openEnvelope<N extends KernelName>(envelope: Envelope<N>): KernelResult<N> {
  if (envelope.kind === 'result') {
    for (const buffer of envelope.reusable) spareBytes.adopt(buffer);
    spareBytes.stock(envelope.free);
    return envelope.result;
  }
  if (envelope.kind === 'fault') throw new Fault(envelope.code, envelope.parameters);
  throw new AssertionFailure(envelope.claim);
}
