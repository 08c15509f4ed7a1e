/** Small jobs that the tests run in this process. */
import type { ExecutionContext } from 'ava';
import { type Place, type Running, same } from '../../e2e/helpers/place.ts';
import { until } from '../../helpers/poll.ts';
import type { Client } from './servers.ts';

export interface Letter {
  readonly id: string;
  readonly offset?: string;
  readonly value: string;
  readonly reason: string;
}

type Entry = Readonly<Record<string, unknown>>;

/** The command that copies `source` to `NAME.txt`, or to `sink`. */
export function copyJob(place: Place, name: string, source: Entry, sink?: Entry): string[] {
  const to = { format: 'value', ...(sink ?? { file: `${name}.txt` }) };
  return place.job({ name, sources: [source], stages: [same], sink: to }, `${name}.yaml`);
}

/** The records of a bounded source. */
export async function readAll(
  t: ExecutionContext,
  place: Place,
  name: string,
  source: Entry,
  exitCode = 0,
): Promise<string[]> {
  const { code, stderr } = await place.run(copyJob(place, name, source));
  t.is(code, exitCode, stderr);
  return place.lines(`${name}.txt`);
}

/** Starts a job that follows a topic. It is suspended at the end of the test at the latest. */
export function follow(
  t: ExecutionContext,
  place: Place,
  words: readonly string[],
): Running & { suspend(): Promise<void> } {
  const running = place.start(words);
  const suspend = async (): Promise<void> => {
    running.interrupt();
    await running.ended;
  };
  t.teardown(suspend);
  return { ...running, suspend };
}

export function lettersOf(place: Place, job: string): Promise<Letter[]> {
  return place.list<Letter[]>('dlq', 'show', job);
}

/** Waits, because the markers of a transaction are written after its commit is answered. */
export function untilRead<T>(read: () => Promise<T[]>, count: number): Promise<T[]> {
  const look = async (): Promise<T[] | null> => {
    const messages = await read();
    return messages.length >= count ? messages : null;
  };
  return until(look, { what: `${count} messages` });
}

export async function untilNoLag(client: Client, topic: string, group: string): Promise<void> {
  const isZero = async (): Promise<boolean> =>
    (await client.call<unknown[]>('lag', topic, group)).every((lag) => lag === 0);
  await until(isZero, { what: `no lag of ${group}` });
}
