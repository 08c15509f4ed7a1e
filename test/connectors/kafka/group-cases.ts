/** A source's consumer group moves only to what has reached every sink. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import type { ExecutionContext } from 'ava';
import { type Place, same } from '../../e2e/helpers/place.ts';
import { oneLine } from '../../helpers/one-line.ts';
import { until } from '../../helpers/poll.ts';
import {
  rainstorm,
  rainstormCommand,
  startProcess,
  startRainstorm,
} from '../../helpers/processes.ts';
import { sqlite } from '../sqlite/python-client.ts';
import { copyJob, follow, untilNoLag } from './jobs.ts';
import { type Client, freePorts } from './servers.ts';
import { kafkaTest } from './shared-broker.ts';

/** Longer than a running job takes to commit a position. */
const OUTAGE_MS = 2500;

function produceIds(client: Client, topic: string, ...ids: number[]): Promise<void> {
  return client.produce(
    topic,
    ids.map((id) => ({ value: JSON.stringify({ id }), partition: 0 })),
  );
}

async function killAt(t: ExecutionContext, place: Place, job: string[], failpoint: string) {
  const env = { RAINSTORM_FAILPOINT: `${failpoint}:1` };
  const { signal, stderr } = await rainstorm(t, job, { cwd: place.dir, env });
  t.is(signal, 'SIGKILL', stderr);
}

/** A receiver of webhooks that is down at first. */
async function startReceiver(t: ExecutionContext) {
  const receiver = { url: '', isUp: false, refusedAt: [] as number[], received: '' };
  const server = createServer(async (request, response) => {
    const body = Buffer.concat(await request.toArray()).toString();
    if (receiver.isUp) receiver.received += body;
    else if (body !== '') receiver.refusedAt.push(performance.now());
    response.writeHead(receiver.isUp ? 200 : 503).end();
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.teardown(() => void server.close().closeAllConnections());
  receiver.url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/hook`;
  return receiver;
}

kafkaTest(
  'a group shows lag while one sink is down, and none once the job is suspended',
  async (t, { client, url, place }) => {
    await client.create('outage', 1);
    await produceIds(client, 'outage', 1, 2);
    const receiver = await startReceiver(t);
    place.write(
      'outage.sql',
      `COPY (SELECT id FROM '${url('outage')}') TO 'ids.jsonl';
       COPY (SELECT id * 11 AS id FROM '${url('outage')}') TO '${receiver.url}';`,
    );
    const running = follow(t, place, ['run', 'outage.sql', '--follow']);
    const lag = (): Promise<unknown[]> => client.call('lag', 'outage', 'rainstorm-outage');
    await place.untilLines(2, 'ids.jsonl');
    await until(async () => (await lag())[0] !== null, { what: 'the first commit' });
    const { refusedAt } = receiver;
    await until(() => (refusedAt.at(-1) ?? 0) - refusedAt[0] > OUTAGE_MS, { what: 'retries' });
    t.deepEqual(await lag(), [2]);

    receiver.isUp = true;
    await untilNoLag(client, 'outage', 'rainstorm-outage');
    t.regex(receiver.received, /22/);
    await produceIds(client, 'outage', 3);
    await until(() => receiver.received.includes('33'), { what: 'the third result' });
    await running.suspend();
    t.deepEqual(await lag(), [0]);
  },
);

kafkaTest(
  'an export moves its group only when its file is complete, also after kills',
  async (t, { client, url, place }) => {
    await client.create('export', 1);
    await produceIds(client, 'export', 1, 2);
    const source = { url: url('export'), group: 'export', start: 'group' };
    const lag = (): Promise<unknown[]> => client.call('lag', 'export', 'export');
    const job = (file: string, stage: Record<string, unknown> = same): string[] => {
      const sink = { file, format: 'value', again: 'replace' };
      return place.job({ name: 'export', sources: [source], stages: [stage], sink, strict: true });
    };
    place.write(
      'picky.py',
      "import rainstorm\nrows = rainstorm.jsonl()\nrows.transform(lambda row: 1 / (row['id'] - 2))\nrows.run()\n",
    );
    const failed = await place.run(job('1.txt', { ...same, run: 'picky.py' }));
    t.regex(failed.stderr, /the job is strict/);
    t.deepEqual(await lag(), [null]);

    await killAt(t, place, job('1.txt'), 'export.before-marker');
    await killAt(t, place, job('1.txt'), 'acknowledge.before-send');
    t.deepEqual(await lag(), [null]);
    t.regex(await place.done(t, job('1.txt')), /has already finished/);
    t.deepEqual(await lag(), [0]);
    t.deepEqual(place.lines('1.txt'), ['{"id":1}', '{"id":2}']);

    // The next command names another file, so it first commits for the run that was killed.
    await produceIds(client, 'export', 3);
    await killAt(t, place, job('2.txt'), 'acknowledge.before-send');
    await produceIds(client, 'export', 4);
    await place.done(t, job('3.txt'));
    t.deepEqual([place.lines('2.txt'), place.lines('3.txt')], [['{"id":3}'], ['{"id":4}']]);
  },
);

kafkaTest(
  'a scheduled load adds each message once, through kills, failures and a lost group',
  async (t, { client, url, place }) => {
    await client.create('load', 1);
    const source = { url: url('load'), group: 'load', start: 'group' };
    const sink = { url: 'sqlite:shop.db/loaded', again: 'append' };
    const jobWith = (options = {}) => copyJob(place, 'load', { ...source, ...options }, sink);
    const job = jobWith();
    await produceIds(client, 'load', 1, 2);
    await killAt(t, place, job, 'delivery.appended-not-logged');
    await produceIds(client, 'load', 3);
    t.regex(await place.done(t, job), /resumed/);
    t.deepEqual(await sqlite(place.path('shop.db'), 'SELECT max(id) FROM loaded'), ['3']);
    await killAt(t, place, job, 'acknowledge.before-send');

    // A strict run fails after it has added its other rows.
    await produceIds(client, 'load', 4);
    await client.produce('load', [{ value: 'not a row' }]);
    t.regex((await place.run([...job, '--strict'])).stderr, /the job is strict/);
    await produceIds(client, 'load', 5);
    t.is((await place.run(job)).code, 4);
    await place.done(t, ['dlq', 'dismiss', 'load']);

    await client.call('delete_group', 'load');
    await produceIds(client, 'load', 6);
    await place.done(t, job);

    // The broker refuses a commit while the group has a member.
    await client.call('join', 'load', 'load');
    await produceIds(client, 'load', 7);
    t.regex(
      oneLine(await place.done(t, job)),
      /warning: .* was not committed: .* active consumers/,
    );
    const refused = await place.run(job);
    t.not(refused.code, 0);
    t.regex(refused.stderr, /the consumer group has active consumers/);
    await client.call('leave', 'load');
    await place.done(t, job);

    await client.call('delete', 'load');
    await client.create('load', 1);
    await produceIds(client, 'load', 8);
    t.regex((await place.run(job)).stderr, /the topic load was deleted after the last run/);
    t.regex(await place.done(t, jobWith({ onGap: 'skip' })), /^gap: the job has skipped a gap/m);

    const ids = await sqlite(place.path('shop.db'), 'SELECT id FROM loaded ORDER BY id');
    t.deepEqual(ids.map(Number), [1, 2, 3, 4, 5, 6, 7, 8]);
    t.deepEqual(await client.call('lag', 'load', 'load'), [0]);
  },
);

kafkaTest('the dead letters of a completed run can be retried', async (t, kafka) => {
  const { client, url, place } = kafka;
  await client.create('retried', 1);
  const source = `${url('retried')}?start=group&group=retried`;
  const write = (value: string) =>
    place.write(
      'load.py',
      `import rainstorm
rows = rainstorm.jsonl('${source}')
rows.transform(lambda row: {'n': ${value}})
rows.to('sqlite:shop.db/loaded?again=append')
rainstorm.run()`,
    );
  write("2 // (row['id'] - 1)");
  await produceIds(client, 'retried', 1, 2);
  await killAt(t, place, ['run', 'load.py'], 'delivery.appended-not-logged');
  t.is((await place.run(['run', 'load.py'])).code, 4);
  write("row['id']");
  await place.done(t, ['dlq', 'retry', 'load']);
  await produceIds(client, 'retried', 3);
  await place.done(t, ['run', 'load.py']);
  const loaded = await sqlite(place.path('shop.db'), 'SELECT n FROM loaded ORDER BY n');
  t.deepEqual(loaded, ['1', '2', '3']);
});

kafkaTest('results that stdout has not taken leave the group alone', async (t, kafka) => {
  const { client, url, place } = kafka;
  await client.create('printed', 1);
  await produceIds(client, 'printed', 1, 2);
  const job = copyJob(place, 'printed', { url: url('printed'), start: 'group' }, { file: '-' });
  const toFullDisk = ['sh', '-c', '"$@" > /dev/full', 'sh', ...rainstormCommand(), ...job];
  const { code } = await startProcess(t, toFullDisk, { cwd: place.dir }).ended;
  t.not(code, 0);
  t.is((await place.run(job)).stdout, '{"id":1}\n{"id":2}\n');
  t.deepEqual(await client.call('lag', 'printed', 'rainstorm-printed'), [0]);
});

kafkaTest("a group's offset beyond the end of its partition is a gap", async (t, kafka) => {
  const { client, url, place } = kafka;
  await client.create('restored', 1);
  await produceIds(client, 'restored', 1);
  await client.call('commit', 'restored', 'restored', [3]);
  const source = { url: url('restored'), start: 'group', group: 'restored' };
  const load = (options = {}) =>
    copyJob(place, 'restored', { ...source, ...options }, { file: 'ids.txt', again: 'append' });
  t.regex(oneLine((await place.run(load())).stderr), /offset 3 of partition 0 .* ends at 1/);
  t.regex(await place.done(t, load({ onGap: 'skip' })), /skipped a gap/);
  await produceIds(client, 'restored', 2);
  await place.done(t, load());
  t.deepEqual(place.lines('ids.txt'), ['{"id":2}']);
});

kafkaTest('a cluster moves the group before the command exits', async (t, kafka) => {
  const { client, url, place } = kafka;
  await client.create('clustered', 1);
  await produceIds(client, 'clustered', 1, 2);
  const [port] = await freePorts(1);
  const node = startRainstorm(t, ['node', '--data', 'node', '--port', `${port}`], {
    cwd: place.dir,
  });
  const cluster = ['--cluster', `127.0.0.1:${port}`];
  try {
    const isUp = async () => (await place.run(['members', ...cluster])).stdout.includes('alive');
    await until(isUp, { what: 'the node' });
    const source = { url: url('clustered'), start: 'group' };
    const job = copyJob(place, 'clustered', source, { file: 'ids.txt', again: 'append' });
    await place.done(t, [...job, ...cluster]);
    t.deepEqual(await client.call('lag', 'clustered', 'rainstorm-clustered'), [0]);

    await produceIds(client, 'clustered', 3);
    const followed = copyJob(
      place,
      'clustered',
      { ...source, follow: true },
      { file: 'ids.txt', again: 'append' },
    );
    await place.done(t, [...followed, ...cluster, '--detach']);
    await untilNoLag(client, 'clustered', 'rainstorm-clustered');
    const { stdout } = await place.run(['fs', 'cat', 'ids.txt', ...cluster]);
    t.is(stdout, '{"id":1}\n{"id":2}\n{"id":3}\n');
  } finally {
    await node.kill('SIGTERM');
  }
});

kafkaTest(
  'a scheduled query keeps its columns while retention leaves the topic empty',
  async (t, { client, url, place }) => {
    await client.create('expiring', 1);
    const source = `${url('expiring')}?start=group&group=expiring`;
    place.write('expiring.sql', `SELECT count(*) AS n, max(id + 1) AS next FROM '${source}'`);
    const load = async (): Promise<string> => (await place.run(['run', 'expiring.sql'])).stdout;
    await produceIds(client, 'expiring', 1, 2);
    t.is(await load(), '{"n":2,"next":3}\n');
    await client.call('truncate', 'expiring', 0, 2);
    t.is(await load(), '{"n":0,"next":null}\n');
    t.is(await load(), '{"n":0,"next":null}\n', 'the empty run has passed its columns on');
  },
);

kafkaTest(
  'scheduled totals continue, and a tombstone deletes a row of an earlier run',
  async (t, { client, url, place }) => {
    await client.create('inventory', 1);
    const source = `${url('inventory')}?start=group&group=stock`;
    const query = `SELECT shop, sum(n) AS n FROM '${source}' AS inventory GROUP BY shop`;
    const sink = 'sqlite:shop.db/stock?keep=last&keyBy=shop';
    const load = async (...messages: [id: number, n: number | null][]): Promise<number[]> => {
      const value = (id: number, n: number | null) =>
        n === null ? null : JSON.stringify({ id, shop: 'a', n });
      await client.produce(
        'inventory',
        messages.map(([id, n]) => ({ key: `${id}`, value: value(id, n), partition: 0 })),
      );
      await place.done(t, ['sql', query, '--key', 'inventory=id', '--name', 'stock', '-o', sink]);
      return (await sqlite(place.path('shop.db'), 'SELECT n FROM stock')).map(Number);
    };
    t.deepEqual(await load([1, 30], [2, 40]), [70]);
    await client.call('truncate', 'inventory', 0, 2);
    t.deepEqual(await load(), [70]);
    t.deepEqual(await load([3, 5], [1, null]), [45]);
  },
);

kafkaTest(
  'a run that starts over does not replace scheduled totals by those of the messages that are left',
  async (t, { client, url, place }) => {
    await client.create('tallied', 1);
    const sink = ['--name', 'tally', '-o', 'sqlite:shop.db/tally?keep=last&keyBy=shop'];
    const tally = (options: string): string[] => [
      'sql',
      `SELECT 'a' AS shop, sum(id) AS n FROM '${url('tallied')}${options}' GROUP BY 1`,
      ...sink,
    ];
    const total = async () => Number(await sqlite(place.path('shop.db'), 'SELECT n FROM tally'));
    await produceIds(client, 'tallied', 30, 40);
    await place.done(t, tally('?start=group&group=tally'));
    await client.call('truncate', 'tallied', 0, 2);
    await produceIds(client, 'tallied', 5);
    const refused = await place.run(tally(''));
    t.regex(
      oneLine(refused.stderr),
      /earlier runs have consumed messages.*running totals.*--restart/,
    );
    t.deepEqual([refused.code, await total()], [2, 70]);
    await place.done(t, tally('?start=group&group=tally'));
    t.is(await total(), 75);
  },
);

kafkaTest('a window stays open between scheduled runs', async (t, { client, url, place }) => {
  await client.create('stamped-days', 1);
  const source = `timed('${url('stamped-days')}?start=group&group=stamped-days', 'ts')`;
  const query = `SELECT count(*) AS n FROM tumble(${source}, ts, INTERVAL '1 day') GROUP BY window_start`;
  for (const days of [[1], [1, 2]]) {
    const values = days.map((day) => JSON.stringify({ ts: `2026-06-0${day}T10:00:00Z` }));
    await client.produce(
      'stamped-days',
      values.map((value) => ({ value, partition: 0 })),
    );
    await place.done(t, ['sql', query, '--name', 'days', '-o', 'sqlite:shop.db/days?again=append']);
  }
  t.deepEqual((await sqlite(place.path('shop.db'), 'SELECT n FROM days')).map(Number), [2]);
});

kafkaTest(
  'a scheduled join of two topics keeps its state, and a table does not hide it',
  async (t, { client, url, place }) => {
    const from = (topic: string): string => `'${url(topic)}?start=group&group=${topic}'`;
    await Promise.all(['join-left', 'join-right'].map((topic) => client.create(topic, 1)));
    await produceIds(client, 'join-left', 1, 2);
    await produceIds(client, 'join-right', 1);
    const join = `SELECT id FROM ${from('join-left')} JOIN ${from('join-right')} USING (id)`;
    const sink = ['--name', 'paid', '-o', 'sqlite:shop.db/paid?again=append'];
    place.write('fixed.csv', 'id\n7\n');
    const beside = await place.run(['sql', `${join} UNION ALL FROM 'fixed.csv'`, ...sink]);
    t.regex(beside.stderr, /each run would add all of fixed\.csv/);

    await place.done(t, ['sql', join, ...sink]);
    await produceIds(client, 'join-right', 2);
    const elsewhere = await place.run(['sql', join, ...sink, '--data', 'other']);
    t.regex(elsewhere.stderr, /no earlier run of paid is known/);
    await place.done(t, ['sql', join, ...sink]);
    const ids = await sqlite(place.path('shop.db'), 'SELECT id FROM paid ORDER BY id');
    t.deepEqual(ids.map(Number), [1, 2]);
  },
);

kafkaTest(
  'the dead letters of a scheduled load outlast --overwrite and a trial',
  async (t, { client, url, place }) => {
    await client.create('doubtful', 1);
    const query = (options: string): string =>
      `SELECT if(id = 2, error('bad'), id) AS id FROM '${url('doubtful')}${options}'`;
    const words = ['sql', query('?start=group&group=doubtful'), '--name', 'ids', '-o', 'ids.jsonl'];
    await produceIds(client, 'doubtful', 1, 2);
    t.is((await place.run(words)).code, 4);
    await produceIds(client, 'doubtful', 3);
    t.is((await place.run([...words, '--overwrite'])).code, 4);
    t.deepEqual(place.lines('ids.jsonl'), ['{"id":3}']);

    await place.done(t, ['dlq', 'dismiss', 'ids']);
    await produceIds(client, 'doubtful', 2, 4);
    t.is((await place.run([...words, '--overwrite'])).code, 4);
    await place.run(['sql', `FROM '${url('doubtful')}'`, '--name', 'ids']);
    await produceIds(client, 'doubtful', 5);
    t.is((await place.run([...words, '--overwrite'])).code, 4);
  },
);

kafkaTest('a second export does not replace the first', async (t, { client, url, place }) => {
  await client.create('exported', 1);
  const words = ['sql', `FROM '${url('exported')}?start=group&group=twice'`, '-o', 'ids.jsonl'];
  await produceIds(client, 'exported', 1);
  await place.done(t, words);
  t.is((await place.run(words)).code, 2, 'nor does a run without messages empty it');
  await produceIds(client, 'exported', 2);
  t.regex((await place.run(words)).stderr, /ids\.jsonl has messages that an earlier run exported/);
  t.deepEqual(place.lines('ids.jsonl'), ['{"id":1}']);
  await place.done(t, [...words, '--overwrite']);
  t.deepEqual(place.lines('ids.jsonl'), ['{"id":2}']);
});
