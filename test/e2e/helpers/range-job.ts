/** A query over a file that is large enough for ranges, whose process notes each one that it reads. */
import { existsSync } from 'node:fs';
import { type Place, range } from './place.ts';

export const ROWS = 250_000;
/** The query always reads the first range itself. On a slow machine, the engine may cut later ones into batches. */
export const BAD_IDS = [30_000, 150_000, 150_001, 230_000];
const PADDING = 'p'.repeat(40);

export function rowOf(id: number): { id: number; shop: string; amount: number; note: string } {
  return { id, shop: `s${id % 7}`, amount: id % 100, note: BAD_IDS.includes(id) ? 'x' : '1' };
}

/** The lines after `CSV_HEADER`. */
export function csvLines(): string[] {
  return range(0, ROWS).map((id) => `${Object.values(rowOf(id))},${PADDING}\n`);
}

export const CSV_HEADER = 'id,shop,amount,note,padding\n';

export function jsonLines(): string[] {
  return range(0, ROWS).map((id) => `${JSON.stringify(rowOf(id))}\n`);
}

interface RangeJob {
  readonly file: string;
  /** Python that runs before a range is read, with its `offset`. */
  readonly beforeRead?: string;
}

/** Writes `totals.py`, and returns the words that run it. */
export function rangeJob(place: Place, job: RangeJob): string[] {
  const query = `SELECT shop, count(*) AS n, sum(amount * note::INT) AS total FROM '${job.file}' WHERE id >= 0 GROUP BY 1 ORDER BY 1`;
  const { beforeRead = 'pass' } = job;
  const script = `import os
import rainstorm

HERE = ${JSON.stringify(place.dir)}

def pread(file, length, offset, read=os.pread):
    if os.readlink(f'/proc/self/fd/{file}').startswith(f'{HERE}/in'):
        ${beforeRead}
        with open(f'{HERE}/ranges.txt', 'a') as notes:
            print(length, file=notes)
    return read(file, length, offset)

os.pread = pread
rainstorm.sql(${JSON.stringify(query)}, types={'note': 'VARCHAR'}).run()
`;
  place.write('totals.py', script);
  return ['run', 'totals.py', '--to', 'out.jsonl'];
}

/** How many bytes the query's processes have read themselves. */
export function bytesInRanges(place: Place): number {
  const lengths = existsSync(place.path('ranges.txt')) ? place.lines('ranges.txt') : [];
  return lengths.reduce((sum, length) => sum + Number(length), 0);
}

/** The lines of the result, without the bad rows. */
export function expectedTotals(): string[] {
  const rows = range(0, ROWS)
    .filter((id) => !BAD_IDS.includes(id))
    .map(rowOf);
  return [...Map.groupBy(rows, ({ shop }) => shop)].map(([shop, own]) => {
    const total = own.reduce((sum, { amount }) => sum + amount, 0);
    return JSON.stringify({ shop, n: own.length, total });
  });
}
