/** The committed state of a running job is restored unasked only if its queries hold at most so many rows. */
export const SMALL_STATE_ROWS = 20_000;
