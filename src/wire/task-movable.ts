/** A task declares among the counts of a `task-report` that a new attempt would lose nothing. */

type Counts = Readonly<Record<string, number>>;

export function withMovable(counts: Counts, isMovable: boolean): Counts {
  return isMovable ? { ...counts, '@movable': 1 } : counts;
}

/** Reverses `withMovable`. */
export function splitMovable(reported: Counts): {
  readonly counts: Counts;
  readonly isMovable: boolean;
} {
  if (!('@movable' in reported)) return { counts: reported, isMovable: false };
  const { '@movable': flag, ...counts } = reported;
  return { counts, isMovable: flag === 1 };
}
