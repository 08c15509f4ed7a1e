/** The probes that the `ping` protocol has in flight (`probe-detector.ts`). */
import type { Member } from './member.ts';
import type { TimerHandle } from './timer-handle.ts';

export interface Probe {
  readonly seq: number;
  readonly member: Member;
  readonly factor: number;
  asked: number;
  nacks: number;
  next: TimerHandle | null;
}

/** A probe on behalf of another member. */
export interface Relay {
  readonly seq: number;
  readonly origin: string;
  readonly originSeq: number;
  nack: TimerHandle | null;
}
