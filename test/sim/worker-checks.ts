/**
 * What stands in the files of a job that has ended, compared with what must be there.
 *
 * J1 Exactly-once: each output stands there once, none is missing, none was invented.
 * J2 What took the same way stands in the order in which it was read.
 * J3 A counting operator has counted 1, 2, 3, ... for each key, or for each lot that it has drawn for one.
 * J4 Each input that its operator could not survive is one dead letter.
 * J5 The counts of the tasks say how many tuples there were.
 * J7 A mended job has each output, also of inputs that had died; those come behind the others.
 * J6 At least once: as J1 and J4, but for repeats.
 */
import type { JobRecord } from '../../src/control/index.ts';
import { isRetried, type RetryEntry } from '../../src/job/index.ts';
import { graphResults } from './graph-jobs.ts';
import { Broken } from './raft-checks.ts';
import { readerResults } from './reader-jobs.ts';
import { type Expected, expected, type SimJob } from './worker-jobs.ts';

export interface Ending {
  readonly record: JobRecord;
  readonly lines: readonly string[];
  readonly letters: readonly string[];
  readonly retries: readonly RetryEntry[];
}

/** @throws Broken */
export function judge(job: SimJob, ending: Ending): void {
  const { record, lines } = ending;
  const read = job.sources.map((_, i) => record.tasks.get(`0/${i}`)?.done?.in ?? 0);
  if (!job.follow) {
    const whole = job.sources.map(({ length }) => length);
    if (String(read) !== String(whole)) throw new Broken(`read ${read} lines of ${whole}`);
  }
  if (job.graph === 'readers') {
    const failed = ending.letters.map((line): string => JSON.parse(line).value);
    const retried = failed.filter((_, i) => isRetried(ending.retries, i + 1));
    const events = job.sources
      .flatMap((all, i) => all.slice(0, read[i]))
      .filter((event) => retried.includes(event) || !failed.includes(event));
    return compare('outputs', readerResults(events, lines, retried), lines, true);
  }
  if (job.graph !== undefined) {
    const events = job.sources.map((all, i) => all.slice(0, read[i]));
    return compare('outputs', graphResults(job.graph, events), lines, true);
  }
  const right = expected(job, read);
  const plain = lines.map((line) => line.split('#')[0]);
  compare('outputs', new Set(right.outputs.keys()), plain, job.exactlyOnce);
  const letters = ending.letters.map(letterOf);
  if (job.isMended) compareSome('dead letters', right.dead, letters);
  else compare('dead letters', right.dead, letters, job.exactlyOnce);
  if (!job.exactlyOnce) return;
  const late = job.isMended ? letters.map((letter) => letter.split(' ')[1]) : [];
  checkOrder(
    right,
    plain.filter((line) => !late.some((value) => isMadeOf(line.split(': ')[1], value))),
  );
  checkCounts(lines);
  checkInputs(record, right, job.isMended ? letters : []);
}

/** J7. */
function isMadeOf(value: string, origin: string): boolean {
  return value.startsWith(origin) && !/\d/.test(value.charAt(origin.length));
}

/** Of what could die, each died once at most: some of it came when the script was mended. */
function compareSome(what: string, right: ReadonlySet<string>, found: readonly string[]): void {
  const invented = found.find((each) => !right.has(each));
  if (invented !== undefined) throw new Broken(`${what}: ${invented} was invented`);
  if (new Set(found).size < found.length) throw new Broken(`${what}: one stands there twice`);
}

function letterOf(line: string): string {
  const { stage, value } = JSON.parse(line) as { stage: string; value: string };
  return `${stage} ${value}`;
}

function compare(
  what: string,
  right: ReadonlySet<string>,
  found: readonly string[],
  once: boolean,
) {
  const seen = new Set<string>();
  for (const each of found) {
    if (!right.has(each)) throw new Broken(`${what}: ${each} was invented`);
    if (once && seen.has(each)) throw new Broken(`${what}: ${each} stands there twice`);
    seen.add(each);
  }
  const missing = [...right].filter((each) => !seen.has(each));
  if (missing.length === 0) return;
  throw new Broken(`${what}: ${missing.length} of ${right.size} are missing, as ${missing[0]}`);
}

/** J2. */
function checkOrder({ outputs }: Expected, lines: readonly string[]): void {
  const last = new Map<string, string>();
  for (const line of lines) {
    const way = outputs.get(line) ?? '';
    const before = last.get(way);
    if (before !== undefined && numberOf(before) > numberOf(line)) {
      throw new Broken(`${line} stands behind ${before}, and was read before it`);
    }
    last.set(way, line);
  }
}

/** `k3: 0:17/2` is number 17 of its source. */
function numberOf(line: string): number {
  return Number.parseInt(line.split(':').at(-1) ?? '', 10);
}

/** J3. */
function checkCounts(lines: readonly string[]): void {
  const counts = new Map<string, number>();
  for (const line of lines) {
    const [text, count] = line.split('#');
    if (count === undefined) continue;
    const [number, lot = ''] = count.split('.').toReversed();
    const key = `${text.split(': ')[0]} ${lot}`;
    const next = (counts.get(key) ?? 0) + 1;
    if (Number(number) !== next) throw new Broken(`${line}: ${next} is the next number of ${key}`);
    counts.set(key, next);
  }
}

/** J5. */
function checkInputs({ tasks }: JobRecord, { inputs }: Expected, again: readonly string[]): void {
  inputs.forEach((once, i) => {
    const right = once + again.filter((letter) => letter.startsWith(`fussy${i} `)).length;
    let sum = 0;
    for (const [key, { done }] of tasks) {
      if (key.startsWith(`${i + 1}/`)) sum += (done?.in ?? 0) - (done?.marks ?? 0);
    }
    if (sum !== right) throw new Broken(`stage ${i + 1} says ${sum} inputs, there were ${right}`);
  });
}
