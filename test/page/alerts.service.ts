/** Runs every alerting rule through `promtool test rules`. */
import { spawnSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { parse } from 'yaml';
import { command } from '../cli/helpers.ts';
import { testUnless } from '../helpers/skip.ts';
import { tmpDir } from '../helpers/tmp-dir.ts';
import { whyNoPrometheus } from './prometheus.ts';

interface Scenario {
  readonly name: string;
  /** One value a minute, in promtool's notation. Node `a` is up unless it is listed here. */
  readonly series: Readonly<Record<string, string>>;
  /** By minute, all alerts that are firing, without the prefix `RainStorm`. */
  readonly firing: Readonly<Record<number, readonly string[]>>;
}

const up = (node: string): string => `up{job="rainstorm",instance="${node}"}`;
const ofJob = (metric: string, more = ''): string =>
  `rainstorm_${metric}{job="orders",instance="a"${more}}`;
const dead = ofJob('dead_letters_total', ',stage="parse"');
const late = (outcome: string): string =>
  ofJob('late_records_total', `,stage="count",outcome="${outcome}"`);
const health = (check: string, answer: string): string =>
  ofJob('health', `,check="${check}",answer="${answer}"`);
const lag = ofJob('consumer_lag_records');
const watermark = (source: string): string =>
  ofJob('watermark_lag_seconds', `,stage="count",held_by="${source}"`);

const scenarios: readonly Scenario[] = [
  {
    name: 'every node dies, and one returns',
    series: { [up('a')]: '1x4 0x14 1x10', [up('b')]: '1x4 0x25' },
    firing: { 4: [], 6: ['Down'], 19: ['Down'], 20: [], 22: ['NodeUnreachable'] },
  },
  { name: 'the targets disappear', series: { [up('a')]: '1x4 stale' }, firing: { 6: ['Down'] } },
  {
    name: 'a node misses one scrape',
    series: { [up('b')]: '1x4 0 1x10' },
    firing: { 5: [], 7: [] },
  },
  {
    name: 'records fail before the first scrape',
    series: { [dead]: '_x10 3x20' },
    firing: { 9: [], 10: ['DeadLetters'], 14: ['DeadLetters'], 16: [] },
  },
  {
    name: 'records fail later',
    series: { [dead]: '0x9 1x20' },
    firing: { 0: [], 9: [], 10: ['DeadLetters'], 16: [] },
  },
  {
    name: 'as many records fail before the first scrape after a restart as before it',
    series: { [dead]: '3x30', 'process_start_time_seconds{instance="a"}': '0x9 590x20' },
    firing: { 9: [], 10: ['DeadLetters'], 16: [] },
  },
  {
    name: 'late records are dropped before the first scrape, and again later',
    series: { [late('dropped')]: '_x10 3x9 4x10' },
    firing: { 9: [], 10: ['LateRecords'], 16: [], 20: ['LateRecords'], 26: [] },
  },
  {
    name: 'late records are handled',
    series: { [late('handled')]: '1+5x30', [late('dropped')]: '0x30' },
    firing: { 0: [], 10: [] },
  },
  {
    name: 'results trail by more than their freshness, and catch up',
    series: { [ofJob('lag_seconds')]: '55x9 200x9 3x9', [ofJob('freshness_seconds')]: '60x30' },
    firing: { 9: [], 14: [], 15: ['ResultsStale'], 21: [] },
  },
  {
    name: 'the results of a job without a freshness trail, and catch up',
    series: { [ofJob('lag_seconds')]: '25x9 200x9 3x9' },
    firing: { 9: [], 14: [], 15: ['ResultsStale'], 21: [] },
  },
  {
    name: 'records are missing until they are retried',
    series: { [health('processed', 'no')]: '0 1x19 0x5' },
    firing: { 5: [], 6: ['RecordsMissing'], 20: ['RecordsMissing'], 21: [] },
  },
  {
    name: 'a job is stopped with a backlog',
    series: { [ofJob('job_abandoned')]: '1x30', [health('processed', 'no')]: '1x30' },
    firing: { 30: [] },
  },
  {
    name: 'a failed job raises one alert',
    series: {
      [ofJob('job_failed')]: '1x30',
      [health('running', 'no')]: '1x30',
      [health('keeping_up', 'no')]: '1x30',
      [health('processed', 'no')]: '1x30',
    },
    firing: { 30: ['JobFailed'] },
  },
  {
    name: 'a running job does not keep up',
    series: { [health('running', 'no')]: '0x30', [health('keeping_up', 'no')]: '0 1x19 0x5' },
    firing: { 15: [], 16: ['NotKeepingUp'], 21: [] },
  },
  {
    name: 'a step hangs',
    series: { [health('keeping_up', 'unknown')]: '0 1x19 0x5' },
    firing: { 15: [], 16: ['HealthUnknown'], 21: [] },
  },
  {
    name: 'a job is suspended',
    series: {
      [health('running', 'no')]: '1x30',
      [health('keeping_up', 'no')]: '1x30',
      [health('processed', 'unknown')]: '1x30',
    },
    firing: { 30: [] },
  },
  {
    name: 'consumer lag grows, then shrinks',
    series: { [lag]: '0+500x20 9000-1000x9' },
    firing: { 14: [], 15: ['ConsumerLagGrowing'], 25: [] },
  },
  { name: 'consumer lag stays small', series: { [lag]: '0+10x30' }, firing: { 30: [] } },
  { name: 'consumer lag jumps once', series: { [lag]: '0x5 9000x25' }, firing: { 16: [], 30: [] } },
  {
    name: 'the watermark stalls, held back by one source and then by another',
    series: { [watermark('left')]: '5+60x11 stale', [watermark('right')]: '_x12 725+60x10 5x5' },
    firing: { 14: [], 15: ['WatermarkLagGrowing'], 23: [] },
  },
  {
    name: 'old data is replayed',
    series: { [watermark('left')]: '900000-1000x30' },
    firing: { 30: [] },
  },
  {
    name: 'the watermark keeps a large allowed lateness',
    series: { [watermark('left')]: '3600+1x30' },
    firing: { 30: [] },
  },
  {
    name: 'a source never gives a watermark',
    series: { [watermark('left')]: `${'Inf '.repeat(20)}5` },
    firing: { 14: [], 15: ['NoWatermark'], 20: [] },
  },
  {
    name: 'the backlog of a file grows, then shrinks',
    series: { [ofJob('source_unread_bytes')]: '0+2000000x15 28000000-2000000x14' },
    firing: { 10: [], 11: ['JobBehind'], 25: [] },
  },
  {
    name: 'a job fails and is resumed',
    series: { [ofJob('job_failed')]: '0x4 1x4 0x4' },
    firing: { 4: [], 5: ['JobFailed'], 10: [] },
  },
  {
    name: 'an external system is down',
    series: { [ofJob('job_outages')]: '0 1x9 0x4' },
    firing: { 5: [], 6: ['JobPaused'], 11: [] },
  },
  {
    name: 'a member dies',
    series: { 'rainstorm_members{instance="a",status="dead"}': '0 1x9 0' },
    firing: { 2: [], 3: ['NodeDead'], 11: [] },
  },
  {
    name: 'a disk is full, and its node returns briefly',
    series: {
      'rainstorm_disk_failed{instance="a",member="b",cause="full"}': '_ 1 1 stale 1 stale',
    },
    firing: { 0: [], 1: ['DiskFailed'], 3: ['DiskFailed'], 7: [] },
  },
  {
    name: 'a node cannot run a task until it is restarted',
    series: {
      'rainstorm_node_unfit{instance="a",job="j",member="b",cause="no Python"}': '1 1 1 stale',
    },
    firing: { 0: [], 1: ['NodeUnfit'], 3: [] },
  },
  {
    name: 'a view fails until a row is corrected',
    series: { 'rainstorm_view_stale{instance="a",job="j",table="public.live"}': '1 1 1 0' },
    firing: { 0: [], 1: ['ViewStale'], 3: [] },
  },
  {
    name: 'replicas are missing',
    series: { 'rainstorm_points{instance="a",health="short"}': '0 24x12 0' },
    firing: { 10: [], 11: ['CopiesMissing'], 14: [] },
  },
  {
    name: 'there is no leader',
    series: { 'rainstorm_has_leader{instance="a"}': '1 0 1 0x4 1' },
    firing: { 1: [], 4: ['NoLeader'], 8: [] },
  },
];

function promtoolTest({ name, series, firing }: Scenario): object {
  const all = Object.entries({ [up('a')]: '1x30', ...series });
  return {
    name,
    interval: '1m',
    input_series: all.map(([selector, values]) => ({ series: selector, values })),
    promql_expr_test: Object.entries(firing).map(([minute, alerts]) => ({
      expr: 'count by (alertname) (ALERTS{alertstate="firing"})',
      eval_time: `${minute}m`,
      exp_samples: alerts.map((alert) => ({ labels: `{alertname="RainStorm${alert}"}`, value: 1 })),
    })),
  };
}

testUnless(whyNoPrometheus, 'each alert fires when it should, and no other does', async (t) => {
  const cwd = tmpDir(t);
  writeFileSync(join(cwd, 'alerts.yaml'), (await command(cwd, ['metrics', 'alerts'])).stdout);
  const tests = scenarios.map(promtoolTest);
  const file = { rule_files: ['alerts.yaml'], evaluation_interval: '1m', tests };
  writeFileSync(join(cwd, 'test.yaml'), JSON.stringify(file));
  const ran = spawnSync('promtool', ['test', 'rules', 'test.yaml'], { cwd, encoding: 'utf8' });
  t.is(ran.status, 0, ran.stdout + ran.stderr);
});

test('every rule fires in some scenario', (t) => {
  const [{ rules }] = parse(readFileSync('src/page/monitoring/alerts.yaml', 'utf8')).groups;
  const tested = scenarios.flatMap(({ firing }) => Object.values(firing).flat());
  t.deepEqual(
    [...new Set(tested)].map((alert) => `RainStorm${alert}`).sort(),
    rules.map(({ alert }: { alert: string }) => alert).sort(),
  );
});
