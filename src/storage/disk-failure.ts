/** The ways in which a whole disk fails, as opposed to one file on it. */
import { errorCode } from './disk.ts';

/** Each completes the sentence "the disk is ...". */
export const DISK_FAILURES = ['full', 'read-only', 'hanging', 'failing'] as const;
export type DiskFailure = (typeof DISK_FAILURES)[number];

const FAILURES_BY_CODE: Readonly<Record<string, DiskFailure>> = {
  DISK_FULL: 'full',
  ENOSPC: 'full',
  EDQUOT: 'full',
  EROFS: 'read-only',
  EIO: 'failing',
};

/** What `error`, or one of its causes, says about the disk; null if nothing. */
export function diskFailureOf(error: unknown): DiskFailure | null {
  if (!(error instanceof Error)) return null;
  return FAILURES_BY_CODE[errorCode(error)] ?? diskFailureOf(error.cause);
}
