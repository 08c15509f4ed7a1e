/** Submits a PostgreSQL source and reads it as its task does. */
import type { ExecutionContext } from 'ava';
import type { Source, SourcePosition } from '../../../src/connectors/index.ts';
import { postgresConnector } from '../../../src/connectors/postgres/postgres-connector.ts';
import { slotName } from '../../../src/connectors/postgres/source/slot-names.ts';
import { present, silentLog, systemClock } from '../../../src/core/index.ts';
import { parseJobFile, planJob } from '../../../src/job/index.ts';
import { KernelPool } from '../../../src/kernels/index.ts';
import { decodeBlock } from '../../../src/tuples/index.ts';
import { until } from '../../helpers/poll.ts';
import { openFiles, simDisk } from '../../hydfs/helpers.ts';
import { tuplesOf } from '../../kernels/tuples.ts';
import { contextFor, type Settings } from '../context.ts';
import { PASSWORD, type PostgresServer } from './server.ts';

const connector = present(postgresConnector.source, 'PostgreSQL has a source');
export const JOB = `sources: [{ file: table }]
stages: [{ name: same, type: transform, run: identity }]
sink: { file: out.txt }`;
/** Too random to compress, so PostgreSQL stores it outside the row. */
export const LARGE = "(SELECT string_agg(md5(i::text), '') FROM generate_series(1, 400) i)";

export class Reader {
  readonly source: Source;
  readonly rejected: string[] = [];
  /** The number of times that the source has called `arrived`. */
  readonly #arrivals: () => number;

  constructor(source: Source, arrivals: () => number) {
    this.source = source;
    this.#arrivals = arrivals;
  }

  /** The next records, or null at the end. It takes again only after `arrived`, as the task does. */
  async step(most: number): Promise<string[] | null> {
    for (;;) {
      const arrivals = this.#arrivals();
      const step = await this.source.take(0, most);
      if (step.kind === 'end') return null;
      if (step.kind === 'records') {
        this.rejected.push(...(step.rejected ?? []).map(({ reason }) => reason));
        return step.blocks.flatMap(({ bytes }) =>
          tuplesOf(decodeBlock(bytes)).map(({ value }) => String(value)),
        );
      }
      await until(() => this.#arrivals() > arrivals, { what: 'the source to have more' });
    }
  }

  async read(count: number): Promise<string[]> {
    const records: string[] = [];
    while (records.length < count) {
      const more = await this.step(count - records.length);
      if (more === null) break;
      records.push(...more);
    }
    return records;
  }
}

export async function submitSource(
  t: ExecutionContext,
  server: PostgresServer,
  table: string,
  settings: Record<string, unknown> = {},
  task?: Settings['task'],
) {
  const { follow = true, user = 'test', job = JOB, url: given, apply, ...options } = settings;
  const parsed = parseJobFile(String(job), 'job.yaml', '/');
  const sink = present(parsed.sink, 'the job has one sink');
  const plan = planJob('j', apply === true ? { ...parsed, sink: { ...sink, apply } } : parsed);
  const usual = follow ? server.directUrl(table, String(user)) : server.url(table, String(user));
  const url = String(given ?? usual);
  const spec = { ...plan.spec.sources[0], follow: follow === true };
  const unchecked = contextFor(t, { url, options, task, env: { PGPASSWORD: PASSWORD } }, spec);
  const context = { ...unchecked, checked: await connector.check(unchecked) };
  const fs = await openFiles(simDisk().mount());
  const slot = slotName(context);
  const release = async () => connector.release?.(context);
  t.teardown(release);
  const warnings: string[] = [];
  let newest = 0;
  const open = async (
    from: SourcePosition | null = null,
    epoch = ++newest,
    isReopened = false,
  ): Promise<Reader> => {
    let arrivals = 0;
    const opening = connector.open?.(context, {
      ...{ plan, index: 0, fs, clock: systemClock, log: silentLog, from, until: null, epoch },
      isReopened,
      kernels: new KernelPool({ threads: 0, log: silentLog }),
      routes: { consumers: 1, slots: new Uint16Array(1024), keyBy: [] },
      arrived: () => void arrivals++,
      warn: async ({ message }) => void warnings.push(message),
    });
    const source = await present(opening, 'the source can be opened');
    t.teardown(() => source.close());
    return new Reader(source, () => arrivals);
  };
  const ofSlot = (columns: string) =>
    server.sql(`SELECT ${columns} FROM pg_replication_slots WHERE slot_name = '${slot}'`);
  return { open, release, slot, ofSlot, warnings, context };
}

export const ids = (from: number, to: number) =>
  Array.from({ length: to - from + 1 }, (_, i) => `{"id":${from + i}}`);
export const insert = (table: string, from: number, to: number) =>
  `INSERT INTO ${table} SELECT generate_series(${from}, ${to})`;
