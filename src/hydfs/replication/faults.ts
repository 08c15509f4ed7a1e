import { type Fault, fault } from '../../core/index.ts';

/** A retryable REPLICA_NOT_READY fault. */
export function notReady(name: string, reason: string): Fault {
  return fault('REPLICA_NOT_READY', { name, reason });
}
