import type { Fault } from '../core/index.ts';

/** Progress on one host. */
export interface Progress {
  readonly host: string;
  /** what is being done, in a few words */
  readonly step: string;
  /** bytes copied and to be copied, while something is copied */
  readonly bytes?: { readonly done: number; readonly total: number };
  /** why the host has failed; `step` is then its message */
  readonly failure?: Fault | null;
  /** nothing more comes from this host */
  readonly final?: boolean;
}
