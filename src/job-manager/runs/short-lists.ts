/** Keeps a refusal short when a job has many sources or sinks. */

/** More things than this with the same clause are counted instead of named. */
const NAMED_MAX = 2;

/**
 * The clauses about `things`. Those that differ only in the name become one, such as
 * `results are only added to a.csv (and 7 more)`.
 * @param clauseOf null if there is nothing to say about a thing
 */
export function mergedClauses<T extends { readonly file: string }>(
  things: readonly T[],
  clauseOf: (thing: T, name: string) => string | null,
): string[] {
  const groups = new Map<string | null, T[]>();
  for (const thing of things) {
    const unnamed = clauseOf(thing, '');
    groups.set(unnamed, [...(groups.get(unnamed) ?? []), thing]);
  }
  return [...groups.values()].flatMap((group) => {
    if (group.length <= NAMED_MAX)
      return group.flatMap((thing) => clauseOf(thing, thing.file) ?? []);
    const [first, ...others] = group;
    return clauseOf(first, `${first.file} (and ${others.length} more)`) ?? [];
  });
}

/** What follows "because" in an error: a single obstacle, or else a list with a line for each. */
export function obstacleLines(obstacles: readonly string[]): string {
  if (obstacles.length === 1) return obstacles[0];
  return [`there are ${obstacles.length} obstacles:`, ...obstacles].join('\n- ');
}
