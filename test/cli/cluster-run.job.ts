/** Jobs that run in a cluster and are submitted, followed and left from a command line. */
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { isFault, silentLog } from '../../src/core/index.ts';
import { ClusterNode } from '../../src/node/index.ts';
import { freePort } from '../connectors/http/tools.ts';
import { oneLine } from '../helpers/one-line.ts';
import { until } from '../helpers/poll.ts';
import { pythonWithPip } from '../helpers/python-with-pip.ts';
import { testUnless } from '../helpers/skip.ts';
import { tmpDir } from '../helpers/tmp-dir.ts';
import { whyNoVenv, writeWheel } from '../helpers/wheel.ts';
import { type Ended, type Place, place } from './cluster-place.ts';
import { command } from './helpers.ts';

const shout = `import sys
from helpers.words import loud
for line in sys.stdin:
    if line.startswith('key: '):
        print('forward\\n' + line.rstrip())
    else:
        print('value: ' + loud(line[7:].rstrip()))
`;

/** A script with a module beside it, which is listed, and one that is not. */
function writeScript(cwd: string, ending = '!'): void {
  mkdirSync(join(cwd, 'helpers'), { recursive: true });
  writeFileSync(join(cwd, 'shout.py'), shout);
  writeFileSync(join(cwd, 'unlisted.txt'), 'not brought along');
  const text = `def loud(text):\n    return text.upper() + '${ending}'\n`;
  writeFileSync(join(cwd, 'helpers', 'words.py'), text);
}

function writeJob(cwd: string, files = '[helpers]', more = '', rest = ''): void {
  const text = `name: loud
sources: [{ file: in.txt${more} }]
stages: [{ name: shout, type: transform, run: shout.py, tasks: 2, files: ${files} }]
sink: { file: out.txt, format: value }
${rest}`;
  writeFileSync(join(cwd, 'job.yaml'), text);
}

async function store(node: ClusterNode, text: string): Promise<void> {
  await node.service.create('in.txt');
  await node.service.append('in.txt', Buffer.from(text));
}

/** A place with a job at work, which waits for more than `text`. */
async function following(t: ExecutionContext, text: string): Promise<Place> {
  const there = await place(t);
  writeScript(there.cwd);
  writeJob(there.cwd, '[helpers]', ', follow: true');
  await store(there.node, text);
  await there.ask('run', 'job.yaml', '--detach');
  return there;
}

test('a source that is not in HyDFS is refused with the command that stores it', async (t) => {
  const { cwd, ask } = await place(t);
  mkdirSync(join(cwd, 'jobs'));
  writeFileSync(
    join(cwd, 'jobs', 'job.yaml'),
    `sources: [{ file: in.txt }]
stages: [{ name: same, type: transform, run: identity }]
sink: { file: out.txt }
`,
  );
  const refusal = async (): Promise<string> => {
    const { code, stderr } = await ask('run', 'jobs/job.yaml');
    t.is(code, 2, stderr);
    return /`rainstorm (fs create .*)`/.exec(stderr)?.[1] ?? stderr;
  };
  t.regex(await refusal(), /^fs create in\.txt FILE --cluster \S+$/);
  writeFileSync(join(cwd, 'in.txt'), 'one\n'); // where the command is typed, not beside the job file
  t.is((await ask(...(await refusal()).split(' '))).code, 0);
  t.is((await ask('run', 'jobs/job.yaml')).code, 0);
});

test('the refusal of a source that is not in HyDFS has its position in a query', async (t) => {
  const { cwd, ask } = await place(t);
  writeFileSync(join(cwd, 'here.csv'), 'k\n1\n');
  for (const name of ['in.csv', 'hydfs:in.csv']) {
    writeFileSync(
      join(cwd, 'app.sql'),
      `COPY (FROM 'here.csv' UNION\n  FROM '${name}') TO 'out.csv'`,
    );
    const { code, stderr } = await ask('run', 'app.sql');
    t.is(code, 2, stderr);
    t.regex(oneLine(stderr), /in\.csv is not in HyDFS.* \(app\.sql:2:8\)/);
  }
});

test('a folder and a pattern stand for files of the cluster, and a later run reads the new ones', async (t) => {
  const { cwd, node, ask } = await place(t);
  const store = async (name: string, text: string): Promise<void> => {
    await node.service.create(name);
    await node.service.append(name, Buffer.from(text));
  };
  const runOver = async (file: string): Promise<Ended> => {
    const source = `sources: [{ file: '${file}' }]`;
    const stages = 'stages: [{ name: same, type: transform, run: identity }]';
    const sink = 'sink: { file: days/out, format: value, again: new-files }';
    writeFileSync(join(cwd, 'job.yaml'), `name: days\n${source}\n${stages}\n${sink}\n`);
    return ask('run', 'job.yaml');
  };
  await store('days/2.txt', 'two\n');
  await store('days/1.txt', 'one\n');
  t.is((await runOver('days')).code, 0);
  await store('days/3.txt', 'three\n');
  t.is((await runOver('days/*.txt')).code, 0);
  t.is((await ask('fs', 'cat', 'days/out')).stdout, 'one\ntwo\nthree\n');
  t.regex((await runOver('nights/*')).stderr, /no file matches nights\/\*/);
});

test('a script and what is beside it travel with the job, and --print streams what comes out', async (t) => {
  const { cwd, node, ask } = await place(t);
  writeScript(cwd);
  writeJob(cwd);
  await store(node, 'one\ntwo\nthree\n');
  const ran = await ask('run', 'job.yaml', '--print');
  t.is(ran.code, 0, ran.stderr);
  t.deepEqual(ran.stdout.trimEnd().split('\n').sort(), ['ONE!', 'THREE!', 'TWO!']);
  t.regex(ran.stderr, /job loud \(\w{8}\) starts\n/);
  t.regex(ran.stderr, /3 records in|in +3/);
  const [{ job }] = await node.service.jobs();
  await until(async () => (await node.service.list(`jobs/${job}/files/`)).length === 0, {
    what: 'the scripts of the ended job to be removed',
  });
});

testUnless(
  whyNoVenv(),
  'the Python packages of a job are installed where its tasks run, from the files that it brings',
  async (t) => {
    const before = process.env;
    process.env = { ...before, PYTHON: pythonWithPip(tmpDir(t)) };
    t.teardown(() => {
      process.env = before;
    });
    const { cwd, node, ask } = await place(t);
    mkdirSync(join(cwd, 'wheels'));
    writeFileSync(join(cwd, 'shout.py'), shout.replace('helpers.words', 'loudly'));
    const source = 'def loud(text):\n    return text.upper() + "?"\n';
    const wheel = writeWheel(join(cwd, 'wheels'), 'loudly', source);
    writeFileSync(join(cwd, 'requirements.txt'), `./wheels/${wheel}\n`);
    writeJob(cwd, '[wheels]', '', 'requirements: requirements.txt\n');
    await store(node, 'one\n');
    const ran = await ask('run', 'job.yaml', '--print');
    t.is(ran.stdout, 'ONE?\n', ran.stderr);
    t.regex(ran.stderr, /^Installing missing packages from requirements\.txt/m);
    writeFileSync(join(cwd, 'requirements.txt'), './wheels/missing-1.0-py3-none-any.whl\n');
    const refused = await ask('run', 'job.yaml', '--overwrite');
    t.is(refused.code, 1);
    t.regex(
      oneLine(refused.stderr),
      /the Python packages in requirements\.txt could not be installed on 127\.0\.0\.1:\d+ \(.*missing-1\.0/,
    );
  },
  { isSerial: true },
);

test('in the data directory of a node of a cluster, a job runs there; elsewhere it cannot be left', async (t) => {
  const { cwd, node } = await place(t);
  writeScript(cwd);
  writeJob(cwd);
  await store(node, 'one\n');
  const ran = await command(cwd, ['run', 'job.yaml', '--data', 'data', '--print']);
  t.is(ran.stdout, 'ONE!\n', ran.stderr);
  const again = await command(cwd, ['run', 'job.yaml', '--data', 'data', '--overwrite']);
  t.is(again.code, 0, again.stderr);
  t.is((await node.service.jobs()).length, 1);
  const alone = await command(cwd, ['run', 'job.yaml', '--data', 'other', '--detach']);
  t.is(alone.code, 2);
  t.regex(alone.stderr, /--detach only applies to cluster jobs/);
});

test('what a job cannot bring or run is told, and a refused job leaves nothing in HyDFS', async (t) => {
  const { cwd, ask, node } = await place(t);
  writeScript(cwd);
  await store(node, 'one\n');
  const names = async () => (await node.service.list('')).map(({ name }) => name);
  for (const [files, says] of [
    ['[missing.txt]', /missing\.txt, which stage shout lists under `files`/],
    ['[../elsewhere]', /outside the folder of the job file/],
  ] as const) {
    writeJob(cwd, files);
    const ran = await ask('run', 'job.yaml');
    t.is(ran.code, 2);
    t.regex(oneLine(ran.stderr), says);
    t.deepEqual(await names(), ['in.txt']);
  }
  writeJob(cwd, '[helpers]');
  rmSync(join(cwd, 'shout.py'));
  const nowhere = await ask('run', 'job.yaml');
  t.regex(
    nowhere.stderr,
    /shout\.py was not found \(looked in the folder of the job file, the bundled/,
  );
  t.deepEqual(await names(), ['in.txt']);
  writeScript(cwd);
  await node.service.create('out.txt');
  const taken = await ask('run', 'job.yaml');
  t.regex(taken.stderr, /out\.txt/);
  t.deepEqual(await names(), ['in.txt', 'out.txt']);
  const nobody = await ask('run', 'job.yaml', '--cluster', `127.0.0.1:${await freePort()}`);
  t.is(nobody.code, 3);
});

test('a job is submitted and left, attached to, stopped; its files go with the next run', async (t) => {
  const { cwd, ask, node } = await place(t);
  writeScript(cwd);
  writeJob(cwd, '[helpers]', ', follow: true');
  await store(node, 'one\ntwo\n');
  const left = await ask('run', 'job.yaml', '--detach');
  t.is(left.code, 0, left.stderr);
  const id = left.stdout.trim();
  t.is((await node.service.job('loud')).job, id);
  const brought = await node.service.list(`jobs/${id}/files/`);
  t.is(brought.length, 2, 'the script and its module, nothing that is not listed');
  // Where storing takes long, how far it is would be said as well.
  const twice = await ask('run', 'job.yaml', '--detach', '--quiet');
  t.is(twice.stdout.trim(), id);
  t.regex(twice.stderr, /^job loud \(\w{8}\) is already running\n$/m);
  const attached = ask('attach', 'loud');
  for await (const view of node.service.watch(id)) {
    if (view.stages.at(-1)?.counts.out === 2) break;
  }
  const stopped = await ask('stop', 'loud');
  t.regex(stopped.stdout, /is stopped: 2 records in, 2 out/);
  const seen = await attached;
  t.is(seen.code, 0, seen.stderr);
  t.regex(seen.stderr, /ONE!/);

  writeJob(cwd);
  const again = await ask('run', 'job.yaml', '--overwrite');
  t.is(again.code, 0, again.stderr);
  t.deepEqual(await node.service.list(`jobs/${id}/`), []);
});

test('an ended job is shown whether its output is there or not, and a cancelled one is called that', async (t) => {
  const { ask, node } = await following(t, 'one\n');
  await ask('stop', 'loud', '--now');
  const cancelled = await ask('attach', 'loud');
  t.is(cancelled.code, 0, cancelled.stderr);
  t.regex(cancelled.stderr, /^loud was cancelled, so its output is incomplete$/m);
  await node.service.remove('out.txt').catch((error: unknown) => {
    if (!isFault(error, 'FILE_MISSING')) throw error; // it was cancelled before it made it
  });
  const without = await ask('attach', 'loud', '--print');
  t.is(without.code, 0, without.stderr);
  t.is(without.stdout, '');
});

test('an operator is killed by vm and pid, nothing else is, and the logs tell it at any node', async (t) => {
  const { ask, node } = await following(t, 'one\ntwo\n');
  const { job } = await node.service.job('loud');
  for await (const view of node.service.watch(job)) {
    if (view.stages.at(-1)?.counts.out === 2) break;
  }
  const tasks = await node.service.tasks('loud');
  const [pid] = tasks[1].pids;
  const refused = await ask('kill-task', node.address, String(process.pid));
  t.is(refused.code, 2);
  t.regex(refused.stderr, /no task on 127\.0\.0\.1:\d+ has an operator with process ID/);
  t.is((await ask('kill-task', 'elsewhere', String(pid))).code, 2);
  const killed = await ask('kill-task', node.address, String(pid));
  t.regex(
    killed.stdout,
    /^killed process \d+ on .*, an operator of loud\/shout\[0\]\n$/,
    killed.stderr,
  );
  const more = Array.from({ length: 40 }, (_, i) => `line${i}\n`).join('');
  await node.service.append('in.txt', Buffer.from(`three\n${more}`));
  for await (const view of node.service.watch(job)) {
    if (view.stages.at(-1)?.counts.out === 43) break;
  }
  const restarted = /restarted its operator \(previous pid/;
  await until(async () => restarted.test((await ask('logs', 'loud')).stdout), {
    what: 'the restart in the job log',
  });
  await ask('stop', 'loud');
  const logs = async (): Promise<string> => (await ask('logs', 'loud')).stdout;
  await until(async () => /was stopped\n/.test(await logs()), { what: 'the end in the job log' });
  const stdout = await logs();
  t.regex(stdout, /job loud \(\w+\) was submitted\n.* starts\n/);
  t.regex(
    stdout,
    /loud\/shout\[0\] started \(attempt 1, vm 127\.0\.0\.1:\d+, pid \d+, operator .*shout\.py/,
  );
  t.regex(stdout, /TASK +VM +SIZE +LOG FILE/);
  const said = (await ask('logs', 'loud', 'shout[0]')).stdout;
  t.regex(said, /start of loud\/shout\[0\], attempt 1, node 127\.0\.0\.1:\d+, pid \d+/);
  t.regex(said, new RegExp(`operator pid ${pid} ended`));
  const found = (await ask('logs', 'loud', '--grep', 'output "(ONE|TWO)!"')).stdout;
  t.regex(found, /^shout\[\d\]: .*output "(ONE|TWO)!"\n/);
});

test('a script that is repaired is the one that a failed job goes on with', async (t) => {
  const { cwd, ask, node } = await place(t);
  writeScript(cwd);
  writeFileSync(join(cwd, 'helpers', 'words.py'), 'raise ImportError("not yet")\n');
  writeJob(cwd);
  await store(node, 'one\n');
  const failed = await ask('run', 'job.yaml');
  t.is(failed.code, 1);
  t.regex(failed.stderr, /not yet/);
  writeScript(cwd, '?');
  const resumed = await ask('run', 'job.yaml', '--print');
  t.is(resumed.code, 0, resumed.stderr);
  t.regex(resumed.stderr, /job loud \(\w{8}\) resumed/);
  t.is(resumed.stdout, 'ONE?\n');
  t.is((await node.service.jobs()).length, 1);
});

test('a job in which everything fails has failed for all who ask, and runs anew once it is mended', async (t) => {
  const { cwd, node, ask } = await place(t);
  writeScript(cwd);
  writeFileSync(join(cwd, 'helpers', 'words.py'), 'def loud(text):\n    return txet.upper()\n');
  writeJob(cwd);
  await store(node, 'one\ntwo\nthree\n');
  const why = /all 3 inputs of shout failed \(NameError: name 'txet' is not defined/;
  for (const words of [
    ['run', 'job.yaml'],
    ['attach', 'loud'],
  ]) {
    const { code, stderr } = await ask(...words);
    t.is(code, 1, stderr);
    t.regex(oneLine(stderr), why);
    t.regex(stderr, /^ {2}File ".*words\.py", line 2, in loud$/m);
  }
  const listed = await ask('jobs');
  t.regex(listed.stdout, why);
  const letters = await ask('dlq', 'ls', 'loud');
  t.is(letters.stdout.match(/of in\.txt: "(one|two|three)" {2}NameError/g)?.length, 3);
  writeFileSync(join(cwd, 'helpers', 'words.py'), 'def loud(text):\n    return text.upper()\n');
  const mended = await ask('run', 'job.yaml', '--print');
  t.is(mended.code, 0, mended.stderr);
  t.deepEqual(mended.stdout.trimEnd().split('\n').sort(), ['ONE', 'THREE', 'TWO']);
});

test('bytes that are not those that were submitted are never run, and are put right by the next submission', async (t) => {
  const { cwd, ask, node } = await following(t, 'one\n');
  const [{ job }] = await node.service.jobs();
  const [file] = await node.service.list(`jobs/${job}/files/`);
  await node.service.append(file.name, Buffer.from('#'));
  await node.close();
  const port = Number(node.address.split(':')[1]);
  const again = await ClusterNode.open({
    data: join(cwd, 'data'),
    bind: '127.0.0.1',
    port,
    join: [],
    keyFile: null,
    voters: 1,
    dropRate: 0,
    console: silentLog,
  });
  t.teardown(() => again.close());
  const followed = await ask('attach', job);
  t.is(followed.code, 1);
  t.regex(followed.stderr, /are corrupt: .* bytes instead of/);
  const resumed = await ask('run', 'job.yaml', '--detach');
  t.is(resumed.code, 0, resumed.stderr);
  for await (const { state } of again.service.watch(job)) if (state === 'running') break;
  t.is((await again.service.stop(job, 'now')).reason, null);
});

test("dead letters of a cluster's job are taken in again by the scripts that this command brings", async (t) => {
  const { cwd, node, ask } = await place(t);
  const parse = (number: string): string => `import sys
for line in sys.stdin:
    if line.startswith('value: '):
        n = int(${number})
        print(f'forward\\nkey: {n % 2}\\nvalue: {n}')
`;
  writeFileSync(join(cwd, 'parse.py'), parse('line[7:]'));
  const text = `name: count
sources: [{ file: in.txt }]
stages:
  - { name: parse, type: transform, run: parse.py, tasks: 2 }
  - { name: count, type: aggregate, run: count_by_key }
sink: { file: out.txt, keep: last }
`;
  writeFileSync(join(cwd, 'job.yaml'), text);
  await store(node, '1\nbad 2\n3\n4\nbad 5\n');
  const first = await ask('run', 'job.yaml');
  t.is(first.code, 4, first.stderr);
  t.is((await ask('fs', 'cat', 'out.txt')).stdout, '0: 1\n1: 2\n');
  const again = await ask('dlq', 'retry', 'count', '1');
  t.is(again.code, 1, again.stderr);
  t.regex(again.stderr, /is retrying 1 record[\s\S]*1 of 1 record failed again\n$/);
  writeFileSync(join(cwd, 'parse.py'), parse("line[7:].removeprefix('bad ')"));
  const mended = await ask('dlq', 'retry', 'count');
  t.is(mended.code, 0, mended.stderr);
  t.is((await ask('fs', 'cat', 'out.txt')).stdout, '0: 2\n1: 3\n');
  t.regex((await ask('verify', 'count')).stdout, /PROVED/);

  const total = (number: string): string => `import sys
total = 0
for line in sys.stdin:
    if line.startswith('value: '):
        total += int(${number})
        print('filter')
print(f'emit\\nkey: all\\nvalue: {total}')
`;
  writeFileSync(join(cwd, 'total.py'), total('line[7:]'));
  const stages = '[{ name: total, type: aggregate, run: total.py }]';
  const totals = `name: total\nsources: [{ file: in.txt }]\nstages: ${stages}\nsink: { file: all.txt }\n`;
  writeFileSync(join(cwd, 'total.yaml'), totals);
  t.is((await ask('run', 'total.yaml')).code, 4);
  writeFileSync(join(cwd, 'total.py'), total("line[7:].removeprefix('bad ')"));
  const rerun = await ask('dlq', 'retry', 'total');
  t.is(rerun.code, 0, rerun.stderr);
  t.regex(rerun.stderr, /total is reprocessing all input/);
  t.is((await ask('fs', 'cat', 'all.txt')).stdout, 'all: 15\n');
});
