/**
 * A query over a topic is edited with `update --from-now` while messages arrive and expire, and is killed once during
 * each edit. Each result names the revision that made it, and is compared with what that revision gives for all messages.
 */
import { deepStrictEqual, ok, strictEqual } from 'node:assert';
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Random } from '../../../src/core/index.ts';
import { until } from '../../helpers/poll.ts';
import { sqlite } from '../sqlite/python-client.ts';
import type { Client } from './servers.ts';

/** A round has a message for each second of three minutes. */
const ROUND = 180;
const GAP = 8;
const FLOORS: Readonly<Record<string, number>> = { lab: 1, hall: 2, shop: 3, yard: 4 };
const START = Date.UTC(2026, 2, 1);
const WAIT = { deadlineMs: 600_000 };
const FAILPOINTS = [
  'update.checked',
  'update.decided',
  'task.before-log',
  'task.logged-not-acked',
  'sink.before-append',
  'sink.appended-not-acked',
  'source.before-send',
];

interface Reading {
  readonly id: number;
  readonly room: string;
  readonly temp: number;
}

interface Result {
  readonly id: number;
  readonly room: string;
  /** The start of its window, in seconds. */
  readonly first: number;
  readonly value: number;
  readonly rev: number;
}

export interface EditedPipeline {
  readonly command: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
  readonly dir: string;
  readonly client: Client;
  readonly random: Random;
  readonly edits: number;
  /** The settings of the input topic. */
  readonly retention?: Readonly<Record<string, string>>;
  url(topic: string): string;
  /** Called before each edit, once the job has read so many messages of each partition. */
  beforeEdit(topic: string, offset: number): Promise<void>;
  log?(line: string): void;
}

/** Odd revisions also read the floor from the lookup table. */
function computed(rev: number, { temp, room }: Reading): number {
  return temp * (rev + 1) + (rev % 2) * FLOORS[room];
}

function script(rev: number, url: EditedPipeline['url']): string {
  const value = `temp * ${rev + 1}${rev % 2 === 1 ? ' + floor' : ''}`;
  const first = `(epoch(window_start) - ${START / 1000})::BIGINT AS first`;
  const columns = `${first}, room, sum(${value})::BIGINT AS value, ${rev} AS rev`;
  return `CREATE VIEW readings AS
  FROM timed('${url('edited-in')}', 'ts') JOIN lookup('rooms.csv') USING (room);
COPY (SELECT id, ${value} AS value, ${rev} AS rev FROM readings) TO '${url('edited-out')}';
COPY (SELECT ${columns} FROM tumble(readings, ts, INTERVAL 1 MINUTE) GROUP BY window_start, room)
  TO 'sqlite:out.db/minutes';
COPY (SELECT ${columns} FROM session(readings, ts, INTERVAL ${GAP} SECOND, key := room) GROUP BY window_start, room)
  TO 'sessions.jsonl';
COPY (SELECT room, sum(temp)::BIGINT AS value FROM readings GROUP BY room) TO 'sqlite:out.db/totals';`;
}

class Process {
  readonly child: ChildProcess;
  readonly ended: Promise<unknown[]>;
  stderr = '';

  constructor({ command, env, dir }: EditedPipeline, words: readonly string[]) {
    const variables = { ...process.env, ...env, RAINSTORM_FAILPOINT: `@${join(dir, 'wish')}` };
    this.child = spawn(command[0], [...command.slice(1), ...words], {
      cwd: dir,
      env: variables,
      stdio: ['ignore', 'ignore', 'pipe'],
    });
    this.child.stderr?.on('data', (chunk) => {
      this.stderr += chunk;
    });
    this.ended = once(this.child, 'exit');
  }

  async succeeds(): Promise<void> {
    strictEqual((await this.ended)[0], 0, this.stderr);
  }
}

/** Returns the number of results that were compared. @throws AssertionError */
export async function runEditedPipeline(options: EditedPipeline): Promise<number> {
  const { client, dir, random, url } = options;
  await client.create('edited-in', 2, options.retention);
  await client.create('edited-out', 1);
  const rooms = Object.entries(FLOORS).map(([room, floor]) => `${room},${floor}\n`);
  writeFileSync(join(dir, 'rooms.csv'), `room,floor\n${rooms.join('')}`);
  const sent: Reading[] = [];
  const send = async (count: number): Promise<void> => {
    const messages = Array.from({ length: count }, () => {
      const [id, room] = [sent.length, Object.keys(FLOORS)[random.u32() % 4]];
      sent.push({ id, room, temp: random.u32() % 40 });
      const value = JSON.stringify({ ...sent[id], ts: new Date(START + 1000 * id).toISOString() });
      return { value, partition: id % 2 };
    });
    await client.produce('edited-in', messages);
  };
  const published = async (): Promise<Result[]> => {
    const messages = await client.call<{ value: string }[]>('consume', 'edited-out');
    return messages.map(({ value }) => JSON.parse(value));
  };
  const run = () => new Process(options, ['run', 'q.sql', '--follow']);
  const update = () => new Process(options, ['update', 'q', '--from-now']);
  const caughtUp = async (): Promise<boolean> => {
    ok(job.child.exitCode === null, job.stderr);
    return (await published()).length >= sent.length;
  };
  writeFileSync(join(dir, 'q.sql'), script(0, url));
  await send(ROUND);
  let job = run();
  try {
    for (let rev = 1; rev <= options.edits; rev++) {
      await until(caughtUp, { what: `the results before edit ${rev}`, ...WAIT });
      await options.beforeEdit('edited-in', sent.length / 2);
      const point = FAILPOINTS[random.u32() % FAILPOINTS.length];
      const arm = (): void => writeFileSync(join(dir, 'wish'), `${point}:1 ${job.child.pid}`);
      writeFileSync(join(dir, 'q.sql'), script(rev, url));
      if (point.startsWith('update.')) arm();
      const first = update();
      await send(ROUND / 3);
      await (point.startsWith('update.') ? first.ended : first.succeeds().then(arm));
      await send(ROUND / 3);
      strictEqual((await job.ended)[1], 'SIGKILL', job.stderr);
      ok(existsSync(join(dir, `wish.${job.child.pid}`)));
      if (point.startsWith('update.')) await update().succeeds();
      job = run();
      await send(ROUND / 3);
      options.log?.(`edit ${rev}: killed at ${point}`);
    }
    await until(caughtUp, { what: 'the last results', ...WAIT });
    await new Process(options, ['stop', 'q']).succeeds();
    await job.succeeds();
  } finally {
    job.child.kill('SIGKILL');
  }
  await client.call('wait_for_markers', 'edited-out');
  return checkRows(await published(), sent) + (await checkAggregates(dir, sent));
}

/** An edit falls into the first two thirds of its round. */
function checkRevision({ rev }: Result, second: number, delay: number): void {
  const earliest = Math.floor((second - delay - (2 * ROUND) / 3) / ROUND);
  ok(rev >= earliest && rev <= Math.floor(second / ROUND), `revision ${rev} at second ${second}`);
}

function checkRows(rows: readonly Result[], sent: readonly Reading[]): number {
  const sorted = rows.toSorted((a, b) => a.id - b.id);
  deepStrictEqual(
    sorted.map(({ id, value }) => [id, value]),
    sent.map((reading) => [reading.id, computed(sorted[reading.id].rev, reading)]),
  );
  for (const row of sorted) {
    checkRevision(row, row.id, 0);
    ok(row.rev >= (sorted[row.id - 2]?.rev ?? 0), `partition ${row.id % 2} switches twice`);
  }
  return rows.length;
}

/** `groups` has the readings of each window, by its start and room. */
function checkWindows(results: readonly Result[], groups: Map<string, Reading[]>): number {
  const keys = results.map(({ first, room }) => `${first} ${room}`);
  deepStrictEqual(keys.toSorted(), [...groups.keys()].sort());
  for (const [i, result] of results.entries()) {
    const values = (groups.get(keys[i]) ?? []).map((reading) => computed(result.rev, reading));
    strictEqual(result.value, sum(values), JSON.stringify(result));
    checkRevision(result, result.first, GAP);
  }
  return results.length;
}

async function checkAggregates(dir: string, sent: readonly Reading[]): Promise<number> {
  const database = join(dir, 'out.db');
  const totals = [...Map.groupBy(sent, ({ room }) => room)].map(
    ([room, readings]) => `${room} ${sum(readings.map(({ temp }) => temp))}`,
  );
  const stored = await sqlite(database, "SELECT room || ' ' || value FROM totals ORDER BY room");
  deepStrictEqual(stored, totals.sort());

  const asJson = "json_object('first', first, 'room', room, 'value', value, 'rev', rev)";
  const minutes = await sqlite(database, `SELECT ${asJson} FROM minutes`);
  const byMinute = Map.groupBy(sent, ({ id, room }) => `${id - (id % 60)} ${room}`);

  const sessions = readFileSync(join(dir, 'sessions.jsonl'), 'utf8').trimEnd().split('\n');
  const open = new Map<string, { first: number; last: number }>();
  const bySession = Map.groupBy(sent, ({ id, room }) => {
    const earlier = open.get(room);
    const first = earlier !== undefined && id - earlier.last < GAP ? earlier.first : id;
    open.set(room, { first, last: id });
    return `${first} ${room}`;
  });
  const parsed = (lines: string[]): Result[] => lines.map((line) => JSON.parse(line));
  const windows = checkWindows(parsed(minutes), byMinute);
  return totals.length + windows + checkWindows(parsed(sessions), bySession);
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}
