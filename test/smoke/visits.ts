/** A job whose output shows every lost or repeated record: it emits a running count for each page. */

const PAGES = 7;

export const COUNT_VISITS = `import rainstorm

visits = rainstorm.jsonl('visits.jsonl', follow=True)

@visits.aggregate(key='page', emit='each')
def seen(visit, count=0):
    return count + 1

visits.to('counts.jsonl')
rainstorm.run()
`;

/** The visits with the numbers `from` to `to - 1`, as JSON Lines. */
export function visits(from: number, to: number): string {
  const numbers = Array.from({ length: to - from }, (_, index) => from + index);
  return numbers.map((number) => `{"page": "p${number % PAGES}"}\n`).join('');
}

/** The job's output for the first `total` visits. */
export function runningCounts(total: number): { page: string; seen: number }[] {
  return Array.from({ length: total }, (_, number) => ({
    page: `p${number % PAGES}`,
    seen: Math.floor(number / PAGES) + 1,
  }));
}
