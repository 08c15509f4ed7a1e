/**
 * Checks `bin/rainstorm` as a user gets it: copied alone into an empty directory, with a PATH that has
 * python3 and a shell but no node.
 *
 *   node scripts/check-package.mjs
 *
 * 1. Nothing of this project is in reach of the program: only the sample and a job file beside it.
 * 2. Outputs are judged by a Python program that shares no code with rainstorm.
 * 3. Every run has a time limit, and nothing may be left running afterwards.
 */

import { spawnSync } from 'node:child_process';
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { judgeDemoJob, writeDemoJob } from './lib/demo-job.mjs';
import { probeKafka } from './lib/kafka-probe.mjs';
import { probeLibraries } from './lib/library-probes.mjs';
import { root, withComplaints } from './lib/setup.mjs';
import { makeSigns } from './make-signs.mjs';
import { checkPureWheel, checkWheel } from './packaging/check-wheel.mjs';
import {
  childrenOf,
  cleanUp,
  insist,
  install,
  kill,
  nothingIsLeft,
  outcome,
  place,
  RUN_MS,
  start,
  startAs,
  succeed,
  waitFor,
} from './packaging/isolated-program.mjs';
import { runnerFor } from './packaging/node-bases.mjs';

const LINES = 100_000;
/** An emulator takes fifty times as long. */
const EMULATED_LINES = 2_000;
const EMULATED_MS = 400_000;
/** Slow enough that the job is surely killed in its middle. */
const SLOW_RATE = 10_000;
/** So much is in the files of the job when it is killed. */
const KILL_AT_BYTES = 200_000;

/** A filter that travels with its job. */
const OWN_FILTER = `import sys
for line in sys.stdin:
    if line.startswith('key: '):
        key = line
    elif sys.argv[1] in line:
        sys.stdout.write('forward\\n' + key + line)
    else:
        print('filter')
`;

/** Each tuple leaves a process without a parent, which ends when process 1 has taken it in. */
const ORPHANER = `import os, sys, time
while key := sys.stdin.readline():
    value = sys.stdin.readline()
    child = os.fork()
    if child == 0:
        if os.fork() == 0:
            while os.getppid() != 1:
                time.sleep(0.001)
        os._exit(0)
    os.waitpid(child, 0)
    sys.stdout.write('forward\\n' + key + value)
    sys.stdout.flush()
`;
const ORPHANS = 30;
const CONTAINER = ['-r', '-p', '-f', '--kill-child', '--mount-proc'];

const tally = { passed: 0, skipped: 0 };

await withComplaints(async () => {
  try {
    install();
    makeSigns({ lines: LINES, seed: 7, out: join(place, 'signs.csv') });
    await check('starts without Node and prints its version', versionAnswers);
    await check('runs the demo job with exact results', demoRuns);
    await check('resumes a killed job with exact results', killedRunResumes);
    await check('runs a job and stores files on a three-node cluster', clusterRuns);
    await check('embeds the web UI and the Prometheus alerts', pageIsInside);
    await check('loads the client library of each connector', librariesLoad);
    await check('copies a Kafka topic with each codec', kafkaRuns);
    await check('comes in a wheel that gives both the package and the command', () =>
      checkWheel(place),
    );
    await check('has a pure-Python wheel for other systems', () => checkPureWheel(place));
    await check('embeds the manual', manualIsInside);
    await check('reaps orphans and exits on SIGTERM as PID 1 of a container', containerEnds);
    await check('runs the demo job on emulated ARM with exact results', emulatedRuns);
    await check('reports user errors in one line', mistakesAreRefused);
    await check('leaves no process running', nothingIsLeft);
    console.log(`bin/rainstorm: ${tally.passed} passed, 0 failed, ${tally.skipped} skipped`);
    return 0;
  } finally {
    cleanUp();
  }
});

/** `body` returns a detail to print, or `{ skipped: reason }` when it cannot run on this machine. */
async function check(claim, body) {
  const detail = await body();
  if (detail?.skipped !== undefined) {
    const refusal = `cannot check that it ${claim}: ${detail.skipped} (this run allows no skips)`;
    insist(process.env.RAINSTORM_TEST_NO_SKIPS !== '1', refusal);
    tally.skipped += 1;
    return console.log(`skip   ${claim}: ${detail.skipped}`);
  }
  tally.passed += 1;
  console.log(`ok     ${claim}${detail === undefined ? '' : `: ${detail}`}`);
}

function versionAnswers() {
  const { version } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'));
  for (const word of ['version', '--version']) {
    const ran = spawnSync(join(place, 'rainstorm'), [word], { env: {}, encoding: 'utf8' });
    insist(
      ran.stdout === `${version}\n`,
      `\`${word}\` printed ${JSON.stringify(ran.stdout + ran.stderr)}`,
    );
  }
  return version;
}

function librariesLoad() {
  const env = { PATH: join(place, 'path'), HOME: place, TMPDIR: place };
  return probeLibraries(join(place, 'rainstorm'), { dir: join(place, 'libraries'), env });
}

function kafkaRuns() {
  const env = { PATH: join(place, 'path'), HOME: place, TMPDIR: place };
  return probeKafka(join(place, 'rainstorm'), { dir: join(place, 'kafka'), env });
}

async function demoRuns() {
  const dir = jobFolder('demo', 0);
  const ended = await start(dir, ['run', 'signs.yaml']).ended;
  insist(ended.code === 0, `the demo job ended with ${outcome(ended)}`);
  return countsOf(dir);
}

/** The file for the other processor, where there is an emulator for it. */
async function emulatedRuns() {
  const [emulator, ...options] = runnerFor('arm64') ?? [];
  if (emulator === undefined) return { skipped: 'qemu-aarch64 or its libraries are not installed' };
  const dir = jobFolder('emulated', 0, 'few.csv');
  makeSigns({ lines: EMULATED_LINES, seed: 8, out: join(place, 'few.csv') });
  const program = join(place, 'rainstorm-arm64');
  copyFileSync(join(root, 'bin', 'rainstorm-arm64'), program);
  const command = spawnSync('which', [emulator], { encoding: 'utf8' }).stdout.trim();
  const args = [...options, program, 'run', 'signs.yaml'];
  const ended = await startAs(command, dir, args, EMULATED_MS).ended;
  insist(ended.code === 0, `the demo job for ARM ended with ${outcome(ended)}`);
  return countsOf(dir, 'few.csv');
}

async function killedRunResumes() {
  const dir = jobFolder('killed', SLOW_RATE);
  const first = start(dir, ['run', 'signs.yaml']);
  await waitFor(
    () => bytesUnder(join(dir, '.rainstorm', 'hydfs')) > KILL_AT_BYTES,
    first,
    'the data directory to grow',
  );
  kill(first.pid);
  const killed = await first.ended;
  insist(
    killed.signal === 'SIGKILL',
    `the job ended before it could be killed: ${outcome(killed)}`,
  );
  await nothingIsLeft();
  const second = await start(dir, ['run', 'signs.yaml']).ended;
  insist(second.code === 0, `the second run ended with ${outcome(second)}`);
  insist(
    /resum/i.test(second.stderr),
    `the second run did not report that it resumed: ${second.stderr}`,
  );
  return countsOf(dir);
}

/** Nodes in empty directories; a job whose script is beside its file; commands at other nodes. */
async function clusterRuns() {
  const net = `127.${1 + (process.pid % 250)}.${1 + ((process.pid >> 8) % 250)}`;
  const addresses = [1, 2, 3].map((i) => `${net}.${i}:7070`);
  const nodes = [];
  for (const [i, address] of addresses.entries()) {
    const cwd = join(place, `node-${i}`);
    mkdirSync(cwd);
    const joins = i === 0 ? [] : ['--join', addresses[0]];
    const node = start(cwd, ['node', '--bind', address.split(':')[0], '--data', 'data', ...joins]);
    await waitFor(() => /listening on/.test(node.text.stderr), node, 'the node to listen');
    nodes.push(node);
  }
  await waitForMembers(addresses);
  const dir = jobFolder('cluster', 0);
  writeFileSync(join(dir, 'own_filter.py'), OWN_FILTER);
  const job = readFileSync(join(dir, 'signs.yaml'), 'utf8');
  insist(/run: filter\.py/.test(job), 'the demo job has no filter.py');
  writeFileSync(
    join(dir, 'signs.yaml'),
    job.replace('run: filter.py', 'run: own_filter.py').replace('../signs.csv', 'signs.csv'),
  );
  await succeed(dir, ['fs', 'create', 'signs.csv', '../signs.csv', '--cluster', addresses[1]]);
  const run = await succeed(dir, ['run', 'signs.yaml', '--cluster', addresses[2]]);
  insist(/^signs finished/m.test(run.stderr), `the summary of the job is missing: ${run.stderr}`);
  await succeed(dir, ['fs', 'get', 'counts.txt', 'counts.txt', '--cluster', addresses[0]]);
  const verdict = await succeed(dir, ['verify', 'signs', '--cluster', addresses[1]]);
  insist(/PROVED/.test(verdict.stdout), `verify printed ${verdict.stdout}`);
  const places = await succeed(dir, [
    'fs',
    'ls',
    'counts.txt',
    '--json',
    '--cluster',
    addresses[0],
  ]);
  const copies = JSON.parse(places.stdout).replicas.length;
  insist(copies === addresses.length, `counts.txt has ${copies} replicas`);
  for (const node of nodes) {
    process.kill(node.pid, 'SIGTERM');
    const ended = await node.ended;
    insist(ended.code === 0, `after SIGTERM, a node ended with ${outcome(ended)}`);
  }
  await nothingIsLeft();
  return countsOf(dir);
}

async function pageIsInside() {
  const dir = jobFolder('page', SLOW_RATE);
  const run = start(dir, ['run', 'signs.yaml', '--ui']);
  await waitFor(() => /Open http\S+\n/.test(run.text.stderr), run, 'the link to the web UI');
  const [, link] = run.text.stderr.match(/Open (\S+)/);
  const html = await (await fetch(link)).text();
  insist(
    /<script>\S/.test(html) && /<style>\S/.test(html),
    `unexpected HTML from the web UI: ${html.slice(0, 500)}`,
  );
  const headers = { authorization: `Bearer ${new URL(link).hash.slice(1)}` };
  const deadline = Date.now() + RUN_MS / 2;
  for (let jobs = []; jobs.length === 0; await pause(200)) {
    insist(Date.now() < deadline, 'the web UI does not list the job');
    ({ jobs = [] } = await (await fetch(new URL('/api/view', link), { headers })).json());
  }
  kill(run.pid);
  await run.ended;
  await nothingIsLeft();
  const { stdout } = await succeed(dir, ['metrics', 'alerts']);
  insist(/rainstorm_dead_letters_total/.test(stdout), `unexpected alerts: ${stdout}`);
  return `${html.length} characters`;
}

async function manualIsInside() {
  const { stdout } = await succeed(place, ['help', 'python']);
  insist(
    /^Python jobs\n[\s\S]*Aggregates/.test(stdout),
    `help python prints ${stdout.slice(0, 500)}`,
  );
}

/** A followed source, so that only the signal ends the program. */
async function containerEnds() {
  const unshare = spawnSync('which', ['unshare'], { encoding: 'utf8' }).stdout.trim();
  if (unshare === '' || spawnSync(unshare, [...CONTAINER, 'true']).status !== 0) {
    return { skipped: 'unshare is missing or cannot create a PID namespace' };
  }
  const dir = join(place, 'container');
  mkdirSync(dir);
  writeFileSync(join(dir, 'in.txt'), 'line\n'.repeat(ORPHANS));
  writeFileSync(join(dir, 'orphaner.py'), ORPHANER);
  const job = {
    sources: [{ file: 'in.txt', follow: true }],
    stages: [{ name: 'orphans', type: 'transform', run: 'orphaner.py' }],
    sink: { file: 'out.txt' },
  };
  writeFileSync(join(dir, 'job.yaml'), JSON.stringify(job));
  const program = [join(place, 'rainstorm'), 'run', 'job.yaml', '--quiet'];
  const outside = startAs(unshare, dir, [...CONTAINER, ...program]);
  const out = join(dir, 'out.txt');
  const lines = () => (existsSync(out) ? readFileSync(out, 'utf8').split('\n').length - 1 : 0);
  await waitFor(() => lines() === ORPHANS, outside, 'the output of the operator');
  const [first] = childrenOf(outside.pid);
  await waitFor(() => childrenOf(first).length === 1, outside, 'PID 1 to reap the orphans');
  process.kill(first, 'SIGTERM');
  const ended = await outside.ended;
  insist(ended.code === 0, `after SIGTERM, PID 1 ended with ${outcome(ended)}`);
  await nothingIsLeft();
  return `${ORPHANS} orphans`;
}

/** Resolves when each node lists all of them as alive. */
async function waitForMembers(addresses) {
  const deadline = Date.now() + RUN_MS / 2;
  for (const address of addresses) {
    for (;;) {
      const { stdout } = await succeed(place, ['members', '--json', '--cluster', address]);
      const alive = JSON.parse(stdout).filter(({ status }) => status === 'alive');
      if (alive.length === addresses.length) break;
      insist(Date.now() < deadline, `${address} does not see all nodes: ${stdout}`);
      await pause(100);
    }
  }
}

/** Each mistake, a word that the sentence must hold, and the exit code. */
async function mistakesAreRefused() {
  const dir = jobFolder('mistakes', 0);
  const job = readFileSync(join(dir, 'signs.yaml'), 'utf8');
  const variant = (name, from, to) => {
    insist(job.includes(from), `the demo job does not contain ${from}`);
    writeFileSync(join(dir, name), job.replace(from, to));
    return ['run', name];
  };
  writeFileSync(join(dir, 'taken.txt'), 'mine\n');
  const mistakes = [
    [['dance'], 'dance', 2],
    [['run', 'gone.yaml'], 'gone.yaml', 2],
    [variant('type.yaml', 'type: filter', 'type: filtre'), 'filtre', 2],
    [variant('script.yaml', 'filter.py', 'gone.py'), 'gone.py', null],
    [variant('source.yaml', '../signs.csv', 'gone.csv'), 'gone.csv', null],
    [variant('taken.yaml', 'file: counts.txt', 'file: taken.txt'), 'taken.txt', null],
  ];
  for (const [args, word, code] of mistakes) {
    const ended = await start(dir, args).ended;
    const said = JSON.stringify(ended.stderr);
    insist(ended.code !== 0 && ended.code !== null, `${args.join(' ')} was not refused`);
    insist(
      code === null || ended.code === code,
      `${args.join(' ')} ended with ${ended.code} instead of ${code}`,
    );
    insist(ended.stderr.includes(word), `${args.join(' ')} does not name ${word}: ${said}`);
    insist(!/^\s+at /m.test(ended.stderr), `${args.join(' ')} prints a stack trace: ${said}`);
    insist(
      ended.stderr.trim().split('\n').length === 1,
      `${args.join(' ')} prints more than one line: ${said}`,
    );
  }
  insist(
    readFileSync(join(dir, 'taken.txt'), 'utf8') === 'mine\n',
    'an existing output file was overwritten',
  );
  return `${mistakes.length} errors`;
}

/** A new directory with the demo job in it. */
function jobFolder(name, rate, source = 'signs.csv') {
  const dir = join(place, name);
  mkdirSync(dir);
  writeDemoJob(dir, `../${source}`, rate);
  return dir;
}

function bytesUnder(dir) {
  if (!existsSync(dir)) return 0;
  let bytes = 0;
  for (const entry of readdirSync(dir, { recursive: true, withFileTypes: true })) {
    const path = join(entry.parentPath ?? entry.path, entry.name);
    if (entry.isFile() && existsSync(path)) bytes += statSync(path).blocks * 512;
  }
  return bytes;
}

function countsOf(dir, source = 'signs.csv') {
  const { counts, problem } = judgeDemoJob(dir, join(place, source));
  insist(problem === null, `the output is wrong: ${problem}`);
  return counts;
}
