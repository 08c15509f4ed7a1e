/** /metrics of a node that has run a job, read by the parser of Prometheus' own Python client. */
import { spawnSync } from 'node:child_process';
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import type { NodeFigures } from '../../src/api/index.ts';
import { silentLog, systemClock } from '../../src/core/index.ts';
import { ClusterNode } from '../../src/node/index.ts';
import { nodePlace, openPage } from '../../src/page/index.ts';
import { metricsText } from '../../src/page/metrics.ts';
import { makeKeyFile } from '../../src/transport/index.ts';
import { WorkTotals } from '../../src/worker/work-totals.ts';
import { command } from '../cli/helpers.ts';
import { oneLine } from '../helpers/one-line.ts';
import { until } from '../helpers/poll.ts';
import { testUnless } from '../helpers/skip.ts';
import { tmpDir } from '../helpers/tmp-dir.ts';

const PARSER = `import json, sys
from prometheus_client.parser import text_string_to_metric_families
print(json.dumps([[s.name, s.labels, s.value]
    for family in text_string_to_metric_families(sys.stdin.read()) for s in family.samples]))
`;
const SCRIPT = join(import.meta.dirname, '..', 'servers', 'prometheus.sh');
const missing =
  spawnSync(SCRIPT, ['check']).status === 0 ? null : 'run test/servers/prometheus.sh install';

const named = [
  'rainstorm_tuples_in_total',
  'rainstorm_tuples_out_total',
  'rainstorm_tuples_filtered_total',
  'rainstorm_dead_letters_total',
  'rainstorm_late_records_total',
  'rainstorm_operator_restarts_total',
  'rainstorm_stage_seconds_total',
  'rainstorm_source_unread_bytes',
  'rainstorm_job_failed',
  'rainstorm_job_outages',
  'rainstorm_job_abandoned',
  'rainstorm_lag_seconds',
  'rainstorm_health',
  'rainstorm_backlog_records',
  'rainstorm_dead_letters_open',
  'process_start_time_seconds',
  'rainstorm_members',
  'rainstorm_points',
  'rainstorm_has_leader',
  'rainstorm_disk_free_bytes',
  'rainstorm_build_info',
  'rainstorm_kernel_calls_total',
  'rainstorm_pool_threads',
  'rainstorm_pool_pending_calls',
  'process_cpu_seconds_total',
  'process_resident_memory_bytes',
];

/** Only for jobs with a Kafka source, event time, state or a query, or while a node has a fault. */
const optional = [
  'rainstorm_disk_failed',
  'rainstorm_node_unfit',
  'rainstorm_view_stale',
  'rainstorm_view_lag_seconds',
  'rainstorm_view_refresh_seconds',
  'rainstorm_freshness_seconds',
  'rainstorm_consumer_lag_records',
  'rainstorm_watermark_lag_seconds',
  'rainstorm_state_keys',
  'rainstorm_state_bytes',
];

const IDLE: NodeFigures = {
  stages: [],
  unread: [],
  watermarks: [],
  gauges: [],
  kernels: { threads: 0, pending: 0, calls: [] },
  startedSeconds: 0,
  cpuSeconds: 0,
  memoryBytes: 0,
  diskFreeBytes: 0,
};

type Sample = [name: string, labels: Record<string, string>, value: number];

testUnless(missing, 'a node tells Prometheus what it has done, under its own token', async (t) => {
  const cwd = tmpDir(t);
  const node = await ClusterNode.open({
    ...{ data: join(cwd, 'data'), bind: '127.0.0.1', port: 0, join: [], keyFile: null },
    ...{ voters: 1, dropRate: 0, console: silentLog },
  });
  t.teardown(() => node.close());
  await node.service.create('in.txt');
  await node.service.append('in.txt', Buffer.from('one\ntwo\nthree\n'));
  const name = 'in-order';
  const job = { name, sources: [{ file: 'in.txt', follow: true }], sink: { file: 'out' } };
  const stages = [{ name: 'same', type: 'transform', run: 'identity' }];
  writeFileSync(join(cwd, 'job.yaml'), JSON.stringify({ ...job, stages }));
  const ran = await command(cwd, ['run', 'job.yaml', '--detach', '--cluster', node.address]);
  t.is(ran.code, 0, ran.stderr);
  const page = await openPage({
    ...{ place: nodePlace(node), clock: systemClock, log: silentLog, host: '127.0.0.1', port: 0 },
    ...{ isPortFixed: false, names: [], certificate: null, mayStop: false, reach: () => '' },
    ...{ token: 'secret', metricsToken: 'figures' },
  });
  t.teardown(() => page.close());
  const ask = (token: string): Promise<Response> =>
    fetch(new URL('/metrics', page.link), { headers: { authorization: `Bearer ${token}` } });
  t.is((await ask('secret')).status, 401);
  const look = async (): Promise<string | null> => {
    const answer = await ask('figures');
    t.regex(answer.headers.get('content-type') ?? '', /^text\/plain; version=0\.0\.4/);
    const text = await answer.text();
    const hasAll = /_in_total\{job="in-order",stage="same"\} 3\n/.test(text);
    const isCurrent = text.includes('rainstorm_lag_seconds{job="in-order"} 0\n');
    return hasAll && isCurrent && /_unread_bytes\{job="in-order"\} 0\n/.test(text) ? text : null;
  };
  const text = await until(look, { what: 'three tuples to be counted' });
  const parsed = spawnSync(SCRIPT, ['run', '-c', PARSER], { input: text });
  t.is(parsed.status, 0, parsed.stderr.toString());
  const samples: Sample[] = JSON.parse(parsed.stdout.toString());
  t.deepEqual([...new Set(samples.map(([name]) => name))].sort(), [...named].sort());
  const figureOf = (name: string, labels: Record<string, string>): number | undefined =>
    samples.find(([found, its]) => {
      return found === name && Object.entries(labels).every(([key, value]) => its[key] === value);
    })?.[2];
  t.is(figureOf('rainstorm_source_unread_bytes', { job: name }), 0);
  t.is(figureOf('rainstorm_dead_letters_total', { job: name, stage: 'same' }), 0);
  t.true(Number(figureOf('rainstorm_kernel_calls_total', { kernel: 'dedup', thread: 'main' })) > 0);
  t.is(figureOf('rainstorm_health', { job: name, check: 'keeping_up', answer: 'yes' }), 1);
  t.is(figureOf('rainstorm_pool_threads', {}), 0, 'a short job starts no thread');
  t.is(figureOf('rainstorm_members', { status: 'alive' }), 1);
});

test('points that have fewer copies than are wanted are short, whether or not a node leads', async (t) => {
  const addresses = ['10.0.0.1:7070', '10.0.0.2:7070', '10.0.0.3:7070'];
  const textOf = (statuses: readonly string[], holders: readonly string[], leader: string | null) =>
    metricsText({
      service: { figures: async () => IDLE },
      cluster: {
        members: async () => addresses.map((address, i) => ({ address, status: statuses[i] })),
        control: async () => ({ leader }),
        points: async () => ({
          copies: 3,
          health: { lost: 0, short: 0, moving: 24, complete: 1000 },
          stores: holders.map((address) => ({ address })),
        }),
      },
    });
  const [first, second] = addresses;
  const all = await textOf(['alive', 'alive', 'alive'], addresses, first);
  t.regex(all, /points\{health="complete"\} 1000\n.*"moving"\} 24\n.*"short"\} 0\n/);
  t.regex(all, /rainstorm_has_leader 1\n/);
  const decided = await textOf(['alive', 'alive', 'dead'], [first, second], first);
  t.regex(decided, /points\{health="complete"\} 0\n.*"moving"\} 0\n.*"short"\} 1024\n/);
  const leaderless = await textOf(['alive', 'dead', 'dead'], addresses, null);
  t.regex(leaderless, /"short"\} 1024\n/);
  t.regex(leaderless, /rainstorm_has_leader 0\n/);
  // members that have been dead for long are forgotten
  t.regex(await textOf(['alive'], addresses, null), /"short"\} 1024\n/);
});

test('the watermark lag of a stage is that of its slowest task, with the source that holds it back', async (t) => {
  const ago = (hours: number): number => (systemClock.wall() - hours * 3_600_000) * 1000;
  const watermarks = [
    { job: 'j', stage: 'a', at: ago(1), heldBy: 'fast' },
    { job: 'j', stage: 'a', at: ago(100), heldBy: 'my "slow" log' },
    { job: 'j', stage: 'b', at: null, heldBy: 'silent' },
  ];
  const service = { figures: async () => ({ ...IDLE, watermarks }), jobs: async () => [] };
  const lags = (await metricsText({ service, cluster: null })).match(/^rainstorm_watermark.*/gm);
  t.is(lags?.length, 2);
  t.regex(lags?.[0] ?? '', /stage="a",held_by="my \\"slow\\" log"\} 36\d{4}\b/);
  t.regex(lags?.[1] ?? '', /stage="b",held_by="silent"\} \+Inf$/);
});

test('a job counts as failed for a day, unless a later one has its name', async (t) => {
  const job = (name: string, state: string, hoursAgo: number | null, outages: string[] = []) => {
    const endedAt = hoursAgo === null ? null : systemClock.wall() - hoursAgo * 3_600_000;
    return { job: `${name} ${state}`, name, state, endedAt, outages, reason: null, stages: [] };
  };
  const jobs = [
    ...[job('again', 'running', null, ['Kafka is down']), job('again', 'failed', 1)],
    ...[job('broken', 'failed', 1), job('broken', 'finished', 2), job('old', 'failed', 25)],
  ];
  const service = { figures: async () => IDLE, jobs: async () => jobs, list: async () => [] };
  const lines = (await metricsText({ service, cluster: null })).match(/^rainstorm_job.* 1$/gm);
  t.deepEqual(lines, [
    'rainstorm_job_failed{job="broken"} 1',
    'rainstorm_job_outages{job="again"} 1',
  ]);
  t.notRegex(await metricsText({ service, cluster: null }), /"old"/);
});

test('a stopped job counts as abandoned only if it lacks nothing but its backlog', async (t) => {
  const stopped = (name: string, dead: number) => {
    const stages = [{ counts: { in: 9, out: 9 } }, { counts: { in: 4, dead } }];
    return { job: name, name, state: 'stopped', endedAt: systemClock.wall(), stages };
  };
  const jobs = [stopped('clean', 0), stopped('lossy', 1)];
  const service = { figures: async () => IDLE, jobs: async () => jobs, list: async () => [] };
  const text = await metricsText({ service, cluster: null });
  t.deepEqual(text.match(/^rainstorm_job_abandoned.*$/gm), [
    'rainstorm_job_abandoned{job="clean"} 1',
    'rainstorm_job_abandoned{job="lossy"} 0',
  ]);
});

test('a record that a connector rejects counts as a dead letter', (t) => {
  const totals = new WorkTotals();
  const before = { dead: 1 };
  totals.add(
    { job: 'j', stage: 's' },
    { before, counts: { dead: 2, rejected: 3 }, now: 0, number: 0 },
  );
  t.is(totals.all(0)[0].dead, 4);
});

test('a stage keeps its series of filtered records, and is marked if their number is unknown', async (t) => {
  const totals = new WorkTotals();
  const spec = { stages: [{ protocol: 'batch', type: 'transform' }] };
  const progress = { before: { in: 2, out: 1 }, now: 0, spec, number: 1 };
  const counts = { in: 9, marks: 2, out: 3, filtered: 6 };
  totals.add({ job: 'j', stage: 'pick' }, { ...progress, counts });
  totals.add({ job: 'j', stage: 'split' }, { ...progress, counts: { ...counts, unmatched: 1 } });
  const service = {
    figures: async () => ({ ...IDLE, stages: totals.all(0) }),
    jobs: async () => [],
  };
  const text = await metricsText({ service, cluster: null });
  t.deepEqual(text.match(/^rainstorm_tuples_filtered.*/gm), [
    'rainstorm_tuples_filtered_total{job="j",stage="pick"} 3',
    'rainstorm_tuples_filtered_total{job="j",stage="split"} 6',
    'rainstorm_tuples_filtered_unknown{job="j",stage="split"} 1',
  ]);
});

test('late records are counted as dropped or handled, without those of earlier attempts', async (t) => {
  const details = [{ name: 'timed', handlesLate: true }, { name: 'hourly' }];
  const spec = { stages: [{ part: { of: 'count', details } }] };
  const totals = new WorkTotals();
  const before = { 'timed.late': 1, 'hourly.late': 10 };
  const counts = { 'timed.late': 3, 'hourly.late': 15, 'counted.late': 9 };
  totals.add({ job: 'j', stage: 's' }, { before, counts, now: 0, spec, number: 1 });
  const service = {
    figures: async () => ({ ...IDLE, stages: totals.all(0) }),
    jobs: async () => [],
  };
  t.deepEqual((await metricsText({ service, cluster: null })).match(/^rainstorm_late_.*/gm), [
    'rainstorm_late_records_total{job="j",stage="s",outcome="dropped"} 5',
    'rainstorm_late_records_total{job="j",stage="s",outcome="handled"} 2',
  ]);
});

test('the dashboard and the alerts ask for metrics that there are', async (t) => {
  for (const what of ['alerts', 'grafana']) {
    const { code, stdout } = await command(tmpDir(t), ['metrics', what]);
    t.is(code, 0);
    const asked = new Set(stdout.match(/\b(?:rainstorm|process)_[a-z_]+\b/g));
    t.true(asked.size >= 3);
    t.deepEqual(
      [...asked].filter((name) => ![...named, ...optional].includes(name)),
      [],
    );
  }
  const { panels } = JSON.parse(readFileSync('src/page/monitoring/grafana.json', 'utf8'));
  t.is(panels.length, 10);
});

test('the settings for Prometheus have the token of the node, which stays the same', async (t) => {
  const cwd = tmpDir(t);
  const scrape = () => command(cwd, ['metrics', 'scrape', '10.0.0.1:7080']);
  const early = await scrape();
  t.is(early.code, 2);
  t.regex(oneLine(early.stderr), /has no web UI token .*--data.*--key-file/);
  t.deepEqual([early.stdout, readdirSync(cwd)], ['', []]);
  mkdirSync(join(cwd, '.rainstorm'));
  await makeKeyFile(join(cwd, '.rainstorm', 'page.key')); // as whoever serves a page does
  const [first, second] = [await scrape(), await scrape()];
  t.regex(first.stdout, /credentials: [\w-]{22} \}\n.*\n +- targets: \["10\.0\.0\.1:7080"\]/);
  t.is(first.stdout, second.stdout);
  const mixed = await command(cwd, ['metrics', 'scrape', 'a:7080', 'https://b:7080/']);
  t.regex(mixed.stdout, /\["a:7080"\]\n.*\["b:7080"\]\n +labels: \{ __scheme__: https \}\n$/);
  const link = await command(cwd, ['metrics', 'scrape', 'http://a:7080/#token']);
  t.regex(link.stderr, /must be HOST:PORT or https:\/\/HOST:PORT, without a path or token/);
});

test('a task that moves in adds what it does here, and ended jobs leave after an hour', (t) => {
  const totals = new WorkTotals();
  const counts = { in: 5000, out: 10, dead: 2, restarts: 0, working: 100 };
  const place = { job: 'sensors', stage: 'clean' };
  const more = { ...counts, in: 5003, working: 150 };
  totals.add(place, { before: counts, counts: more, now: 0, number: 0 });
  totals.add(place, { before: counts, counts: { ...counts, in: 0 }, now: 1, number: 0 });
  t.like(totals.all(1)[0], { ...place, in: 3, dead: 0, working: 50 });
  t.is(totals.all(3_600_001).length, 1);
  t.is(totals.all(3_600_002).length, 0);
});
