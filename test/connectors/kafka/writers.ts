/** Opens Kafka destinations as the attempts of a delivery task would. */
import { randomBytes } from 'node:crypto';
import type { ExecutionContext } from 'ava';
import type { Destination } from '../../../src/connectors/destination.ts';
import type { KafkaSinkOptions } from '../../../src/connectors/kafka/client/options.ts';
import { kafkaSink } from '../../../src/connectors/kafka/kafka-connector.ts';
import { silentLog, systemClock } from '../../../src/core/index.ts';
import type { SinkSpec } from '../../../src/job/index.ts';
import { blockOf } from '../result-blocks.ts';

export interface Submitted {
  (epoch: number, acknowledged?: number): Promise<Destination>;
  readonly id: string;
  readonly notes: readonly string[];
}

/** Checks a sink as submission does, and returns what opens it with an epoch. */
export async function submit(
  t: ExecutionContext,
  url: string,
  options: KafkaSinkOptions = {},
  keyBy: string[] = [],
  settings: Partial<SinkSpec> = {},
  env: Record<string, string> = { PASSWORD: 'test-secret' },
): Promise<Submitted> {
  const stop = new AbortController();
  t.teardown(() => stop.abort());
  const spec: SinkSpec = {
    file: url,
    format: 'value',
    columns: [],
    keep: 'all',
    keyBy,
    again: 'append',
    ...settings,
  };
  const id = `${randomBytes(16).toString('hex')}_k0`;
  const notes: string[] = [];
  const context = {
    ...{ url, options, spec, id, jobName: 'test', baseDir: '/', env },
    ...{ clock: systemClock, log: silentLog, signal: stop.signal },
    note: (text: string) => void notes.push(text),
  };
  const checked = await kafkaSink.check(context);
  const open = (epoch: number, acknowledged = 0): Promise<Destination> =>
    kafkaSink.open(
      { ...context, checked },
      { epoch, acknowledged, remembered: null, remember: async () => {} },
    );
  return Object.assign(open, { id, notes });
}

export function append(destination: Destination, to: number, lines: readonly string[]) {
  const records = lines.map((line) => Buffer.from(line));
  return destination.append({
    from: destination.delivered ?? 0,
    to,
    records,
    block: blockOf(records),
  });
}

export const TOO_LARGE = 'x'.repeat(3000);
export const SMALL_TOPIC = { 'max.message.bytes': '2000' };
