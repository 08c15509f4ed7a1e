import {
  appendFileSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { present } from '../../src/core/index.ts';
import type { FileEntry, FileSystem } from '../../src/hydfs/index.ts';
import { type CheckId, type Verdict, verifyJob } from '../../src/verify/index.ts';
import { encodeLogMeta } from '../../src/worker/commits/log-meta.ts';
import { tmpDir } from '../helpers/tmp-dir.ts';
import { planted } from './helpers/planted.ts';
import {
  type OpenedJob,
  openJob,
  runJob,
  type SmallJob,
  toTheEnd,
  untilProcessed,
} from './helpers/small-job.ts';
import { type Tamper, TamperedFiles } from './helpers/tampered-files.ts';

const words = ['guide', 'parking', 'warning', 'stop', 'yield'];
const lines = Array.from({ length: 6000 }, (_, i) => {
  return `${words[i % words.length]},${i},${'x'.repeat(60)}`;
});

/** A last stage with state, which keeps a log of its own; two attempts of each task. */
const countYaml = `
name: count
sources: [{ file: in.txt, rate: 6000, follow: true }]
stages:
  - { name: pick, type: filter, run: filter.py, args: [i], tasks: 2 }
  - { name: count, type: aggregate, run: count_by_column.py, args: ['0'], tasks: 2 }
sink: { file: out.txt, format: kv }
exactlyOnce: true
`;

/** A last stage without state, whose appends are its commits; fan-out and dead letters. */
const fanYaml = `
name: fan
sources: [{ file: in.txt }]
stages:
  - { name: fan, type: transform, run: fan.py, tasks: 2 }
  - { name: same, type: transform, run: identity.py, tasks: 2 }
sink: { file: 'hydfs:out.txt', format: kv }
exactlyOnce: true
`;

const fan = `
import sys
key = ''
for line in sys.stdin:
    if line.startswith('key: '):
        key = line[5:].rstrip('\\n')
        continue
    value = line[7:].rstrip('\\n')
    number = int(key.split(':')[1])
    if number in (7, 1234):
        raise SystemExit('no number like this')
    if number % 3 == 0:
        print('filter')
    else:
        if number % 3 == 1:
            print('emit\\nkey: %s\\nvalue: first' % key)
        print('forward\\nkey: %s\\nvalue: %s' % (key, value))
`;

const count: { job: SmallJob; opened: OpenedJob | null } = {
  job: { dir: '', yaml: '', lines },
  opened: null,
};
const fanned: { job: SmallJob; opened: OpenedJob | null } = {
  job: { dir: '', yaml: '', lines },
  opened: null,
};

test.before('run both jobs', async (t) => {
  t.timeout(600_000);
  const suspended: Verdict[] = [];
  count.job = { dir: ownDir(), yaml: countYaml, lines };
  await runJob(count.job, async (node, id) => {
    await untilProcessed(node, id, lines.length);
    suspended.push(await node.service.verify(id));
    await node.service.suspend(id);
    suspended.push(await node.service.verify(id));
  });
  t.deepEqual(
    suspended.map(({ state, proved, complete }) => [state, proved, complete]),
    [
      ['running', true, false],
      ['suspended', true, false],
    ],
    suspended.map(({ summary }) => summary).join('; '),
  );
  appendFileSync(join(count.job.dir, 'in.txt'), `${lines.slice(0, 999).join('\n')}\n`);
  await runJob({ ...count.job, lines: null }, async (node, id) => {
    await untilProcessed(node, id, lines.length + 999);
    await node.service.stop(id, 'drain');
    await toTheEnd(node, id);
  });
  count.opened = await openJob(count.job);
  fanned.job = { dir: ownDir(), yaml: fanYaml, lines, scripts: { 'fan.py': fan } };
  await runJob(fanned.job);
  fanned.opened = await openJob(fanned.job);
});

test.after.always('close both jobs', async () => {
  for (const { job, opened } of [count, fanned]) {
    await opened?.close();
    if (job.dir !== '') rmSync(job.dir, { recursive: true, force: true });
  }
});

test('a job that was interrupted and resumed is proved in every check', async (t) => {
  const verdict = await verify(count, (_name, entries) => entries);
  t.true(verdict.proved, verdict.summary);
  t.true(verdict.complete);
  t.deepEqual(outcomes(verdict, 'proved').length, verdict.checks.length);
  const examined = Object.fromEntries(verdict.checks.map((check) => [check.id, check.examined]));
  t.is(examined.counts['source lines'], lines.length + 999);
  t.true(examined.epochs.openings > 5, 'later attempts opened their logs again');
  t.true(examined.sink['logged outputs compared'] > 3);
  t.deepEqual(JSON.parse(JSON.stringify(verdict)), verdict);
});

test('a job with fan-out and dead letters whose appends are its commits is proved', async (t) => {
  const verdict = await verify(fanned, (_name, entries) => entries);
  t.true(verdict.proved, verdict.summary);
  t.deepEqual(outcomes(verdict, 'skipped'), ['copy', 'groups']);
  const letters = verdict.checks.find(({ id }) => id === 'letters');
  t.is(letters?.examined.recorded, 2);
});

for (const { what, refutes, of, tamper } of planted) {
  test(`${what} refutes ${refutes} and nothing else`, async (t) => {
    let touched = false;
    const job = of === 'count' ? count : fanned;
    const change_ = tamper(present(job.opened, 'a job that ran'));
    const verdict = await verify(job, (name, entries) => {
      const changed = change_(name, entries);
      touched ||= changed !== entries;
      return changed;
    });
    t.true(touched, 'something was changed');
    onlyRefuted(t, verdict, refutes);
  });
}

test.serial(
  'a local file that was cut, changed, extended or removed refutes copy and nothing else',
  async (t) => {
    const path = join(count.job.dir, 'out.txt');
    const whole = readFileSync(path);
    const damages: (() => void)[] = [
      () => truncateSync(path, whole.length - 1),
      () => appendFileSync(path, 'guide: 1\n'),
      () => writeFileSync(path, Buffer.from(whole).fill('?', 100, 101)),
      () => rmSync(path),
    ];
    for (const damage of damages) {
      damage();
      onlyRefuted(t, await verify(count, (_name, entries) => entries), 'copy');
      writeFileSync(path, whole);
    }
  },
);

test('a job in the middle may have a local file that is a beginning, and consumers that are behind', async (t) => {
  const { record } = present(count.opened, 'a job that ran');
  const unfinished = new Map(
    [...record.tasks].map(([key, task]) => [key, { ...task, done: null }]),
  );
  const verdict = await verifyJob({
    record: { ...record, state: 'suspended', tasks: unfinished },
    fs: new TamperedFiles(present(count.opened, 'a job').fs, (name, entries) =>
      name.endsWith('/wal/2-0') ? entries.slice(0, 1) : entries,
    ),
  });
  t.deepEqual(
    outcomes(verdict, 'refuted'),
    ['outputs', 'sink'],
    'it had acknowledged more than that',
  );
});

test('of a log that was trimmed the rest is looked at, and the verdict says so', async (t) => {
  const verdict = await verify(count, (name, entries) => {
    // how many there are depends on how busy the machine is
    return name.endsWith('/wal/1-0') ? entries.slice(Math.ceil(entries.length / 4)) : entries;
  });
  t.true(verdict.proved, verdict.summary);
  const notes = verdict.checks.flatMap((check) => check.notes).join('\n');
  t.regex(notes, /the first \d+ bytes of jobs\/\w+\/wal\/1-0 were trimmed/);
  t.regex(notes, /verification starts at a checkpoint in the remaining part of .*1-0/);
});

test('of an at-least-once job only what it promises is looked at', async (t) => {
  const yaml = countYaml
    .replace('exactlyOnce: true', 'exactlyOnce: false')
    .replace(', rate: 6000, follow: true', '')
    .replace(
      "type: aggregate, run: count_by_column.py, args: ['0']",
      'type: filter, run: identity',
    );
  const job = { dir: tmpDir(t), yaml, lines: lines.slice(0, 500) };
  await runJob(job);
  const opened = await openJob(job);
  const verdict = await verifyJob(opened);
  await opened.close();
  t.true(verdict.proved, verdict.summary);
  t.deepEqual(outcomes(verdict, 'skipped'), ['inputs', 'outputs', 'letters', 'groups']);
  t.regex(verdict.summary, /at-least-once/);
});

/** The stages of a job whose aggregate was given the lines of its source in turn, as in format 1. */
const scattered = [
  { run: 'identity.py', args: [] },
  { run: 'count.py', args: ['0'] },
];

test('an aggregate without keys is refuted, unless it counts by key', async (t) => {
  const yaml = countYaml
    .replace(', rate: 6000, follow: true', '')
    .replace('type: filter, run: filter.py, args: [i]', 'type: transform, run: same.py')
    .replace('count_by_column.py', 'count.py');
  const script = (name: string): string => readFileSync(join('operators', name), 'utf8');
  const scripts = { 'same.py': script('identity.py'), 'count.py': script('count_by_column.py') };
  const job = { dir: tmpDir(t), yaml, lines: lines.slice(0, 50), scripts };
  await runJob(job);
  const { record, fs, close } = await openJob(job);
  t.teardown(close);
  for (const [exactlyOnce, run, says] of [
    [true, 'count_by_column.py', /count\[\d] and count\[\d] each got a part of "\w+"/],
    [true, 'count.py', /no stage before count sets a key/],
    [false, 'count_by_column.py', /no stage before count sets a key/],
    [true, 'count_by_key.py', null],
  ] as const) {
    const spec = structuredClone(record.spec) as { stages: object[] };
    const stages = spec.stages.map((stage, i) => ({ ...stage, ...scattered[i] }));
    stages[1].run = run;
    const verdict = await verifyJob({
      record: { ...record, spec: { ...spec, exactlyOnce, stages } },
      fs,
    });
    const message = `${run}, exactlyOnce ${exactlyOnce}: ${verdict.summary}`;
    t.deepEqual(outcomes(verdict, 'refuted'), says === null ? [] : ['groups'], message);
    if (says !== null) t.regex(verdict.summary, says);
  }
});

test('a job whose stages have several consumers and producers is proved', async (t) => {
  const yaml = `
name: diamond
sources: [{ file: in.txt }]
stages:
  - { name: streets, type: filter, run: filter.py, args: [guide], keyBy: 0, tasks: 2 }
  - { name: signs, type: transform, run: project.py, args: ['0', '1'], tasks: 3 }
  - { name: count, type: aggregate, run: count_by_column.py, args: ['0'], tasks: 2 }
sink: { file: 'hydfs:out.txt', format: kv }
`;
  const from = { signs: ['source'], count: ['streets', 'signs'] };
  const job: SmallJob = { dir: ownDir(), yaml, lines, from };
  await runJob(job);
  const opened = await openJob(job);
  t.teardown(() => opened.close());
  const verdict = await verifyJob(opened);
  t.true(verdict.proved, verdict.summary);
  const counts: Record<string, number> = {};
  const pieces: Uint8Array[] = [];
  for await (const piece of opened.fs.read('out.txt')) pieces.push(piece);
  for (const line of Buffer.concat(pieces).toString().trimEnd().split('\n')) {
    const [key, count] = line.split(': ');
    counts[key] = Math.max(counts[key] ?? 0, Number(count));
  }
  const each = lines.length / words.length;
  const expected = Object.fromEntries(
    words.map((word) => [word, word === 'guide' ? 2 * each : each]),
  );
  t.deepEqual(counts, expected);
});

test('a failed job that wrote nothing proves nothing and refutes nothing', async (t) => {
  const yaml = fanYaml.replace('fan.py', 'broken.py');
  const job = {
    dir: tmpDir(t),
    yaml,
    lines: ['one'],
    scripts: { 'broken.py': 'raise SystemExit(3)' },
  };
  await runJob(job);
  const opened = await openJob(job);
  t.is(opened.record.state, 'failed');
  const verdict = await verifyJob(opened);
  await opened.close();
  t.deepEqual(outcomes(verdict, 'refuted'), []);
});

function ownDir(): string {
  return mkdtempSync(join(tmpdir(), 'rainstorm-t-'));
}

function onlyRefuted(t: ExecutionContext, verdict: Verdict, id: CheckId): void {
  t.deepEqual(outcomes(verdict, 'refuted'), [id], verdict.summary);
  t.false(verdict.proved);
  const check = verdict.checks.find((each) => each.id === id);
  t.true((check?.violations ?? 0) > 0);
  t.truthy(check?.counterExample);
  t.log(check?.counterExample);
}

function outcomes(verdict: Verdict, outcome: string): CheckId[] {
  return verdict.checks.filter((check) => check.outcome === outcome).map(({ id }) => id);
}

function verify({ opened }: typeof count, tamper: Tamper): Promise<Verdict> {
  const { record, fs } = present(opened, 'a job that ran');
  const files: FileSystem = new TamperedFiles(fs, tamper);
  return verifyJob({ record, fs: files });
}

/** Its files are merged by time, so the source logs its batches before it sends them. */
const faresYaml = `
name: fares
sources: [{ file: 'fares-*.jsonl' }]
stages: [{ name: fares, type: aggregate, run: fares.py }]
sink: { file: out.txt, format: value }
`;

const fares = `
import rainstorm
fares = rainstorm.jsonl().timed('at', late='1s')
fares.filter(lambda fare: fare['at'] < 1800000900 or (one for one in fare))
fares.run()
`;

test('a job that failed half-way is incomplete, and acknowledged input that is gone refutes it', async (t) => {
  const file = (first: number): string =>
    Array.from({ length: 500 }, (_, i) => `{"at": ${1800000000 + first + 2 * i}}\n`).join('');
  const scripts = { 'fares.py': fares, 'fares-0.jsonl': file(0), 'fares-1.jsonl': file(1) };
  const job = { dir: tmpDir(t), yaml: faresYaml, lines: null, scripts };
  await runJob(job);
  const { record, fs, close } = await openJob(job);
  t.teardown(close);
  const verdict = await verifyJob({ record, fs });
  t.deepEqual([verdict.state, verdict.complete, verdict.proved], ['failed', false, true]);
  t.regex(verdict.summary, /^INCOMPLETE: /);
  const allAcked = (entry: FileEntry): FileEntry => ({
    ...entry,
    meta: encodeLogMeta(entry.offset),
  });
  const tampered = new TamperedFiles(fs, (name, entries) =>
    name.endsWith('/wal/0-0') ? entries.map(allAcked) : entries,
  );
  const refuted = await verifyJob({ record, fs: tampered });
  t.regex(refuted.summary, /^REFUTED: .* were acknowledged, but only \d+ were consumed/);
});
