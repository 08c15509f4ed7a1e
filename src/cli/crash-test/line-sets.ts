/** Compares files of lines without regard to order, in bounded memory. A missing file has no lines. */
import { createHash } from 'node:crypto';
import { createReadStream, existsSync } from 'node:fs';

/** Examples are looked for among this many distinct lines. */
const CANDIDATES_MAX = 200_000;

export interface LineSet {
  readonly count: number;
  /** The sum of the lines' SHA-256 hashes. */
  readonly digest: bigint;
}

export async function lineSetOf(path: string): Promise<LineSet> {
  let [count, digest] = [0, 0n];
  await eachLine(path, (line) => {
    count += 1;
    digest += BigInt(`0x${createHash('sha256').update(line, 'latin1').digest('hex')}`);
  });
  return { count, digest };
}

/** The first line that `path` has more often than `other`; with `absent`, one that `other` lacks. */
export async function surplusLine(
  path: string,
  other: string,
  rule: 'more-often' | 'absent',
): Promise<string | null> {
  const counts = new Map<string, number>();
  await eachLine(path, (line) => {
    const count = counts.get(line);
    if (count !== undefined || counts.size < CANDIDATES_MAX) counts.set(line, (count ?? 0) + 1);
  });
  await eachLine(other, (line) => {
    const count = counts.get(line) ?? 0;
    if (rule === 'absent' || count <= 1) counts.delete(line);
    else counts.set(line, count - 1);
  });
  const [line] = counts.keys();
  return line === undefined ? null : Buffer.from(line, 'latin1').toString();
}

/** Latin-1 keeps bytes apart that are not valid UTF-8. */
async function eachLine(path: string, take: (line: string) => void): Promise<void> {
  if (!existsSync(path)) return;
  let rest = '';
  for await (const chunk of createReadStream(path, 'latin1')) {
    const lines = (rest + chunk).split('\n');
    rest = lines.pop() ?? '';
    for (const line of lines) take(line);
  }
}
