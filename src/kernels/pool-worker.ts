/**
 * The tasks that a pool thread can run: each kernel by its name, and `warm`.
 *
 * Piscina loads this file by name in development; packaged, it is bundled behind `pool-entry.ts`.
 * An error loses its class on the way between threads, so faults and assertions travel as values
 * (`Envelope`) and are rebuilt by the pool.
 */
import { move, transferableSymbol, valueSymbol } from 'piscina';
import { AssertionFailure, Fault, spareBytes } from '../core/index.ts';
import { type KernelName, type KernelResult, resultBuffers, runKernel } from './calls.ts';
import type { Envelope, KernelCall } from './envelope.ts';

/** Answers as soon as the thread can take work. */
export function warm(): true {
  return true;
}

export const source = (call: KernelCall<'source'>): unknown => seal('source', call);
export const dedup = (call: KernelCall<'dedup'>): unknown => seal('dedup', call);
export const ingest = (call: KernelCall<'ingest'>): unknown => seal('ingest', call);
export const commit = (call: KernelCall<'commit'>): unknown => seal('commit', call);
export const sink = (call: KernelCall<'sink'>): unknown => seal('sink', call);
export const wal = (call: KernelCall<'wal'>): unknown => seal('wal', call);
export const parquet = (call: KernelCall<'parquet'>): unknown => seal('parquet', call);
export const copy = (call: KernelCall<'copy'>): unknown => seal('copy', call);
export const avro = (call: KernelCall<'avro'>): unknown => seal('avro', call);

function seal<N extends KernelName>(name: N, call: KernelCall<N>): unknown {
  spareBytes.stock(call.replacements);
  let result: KernelResult<N>;
  try {
    result = runKernel(name, call.args);
  } catch (error) {
    return sealError(error);
  }
  const buffers = resultBuffers(result);
  const reusable = [...buffers].filter((buffer) => spareBytes.disown(buffer));
  const free = call.borrowed.filter((buffer) => !buffers.has(buffer));
  const envelope: Envelope<N> = { kind: 'result', result, reusable, free };
  return move({ [transferableSymbol]: [...buffers, ...free], [valueSymbol]: envelope });
}

function sealError(error: unknown): Envelope<KernelName> {
  if (error instanceof Fault) {
    return { kind: 'fault', code: error.code, parameters: error.parameters };
  }
  if (error instanceof AssertionFailure) return { kind: 'assertion', claim: error.message };
  throw error;
}
