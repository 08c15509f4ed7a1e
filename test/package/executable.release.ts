/** The executable works alone, with nothing of this project in its reach. `test/releases` runs it as a cluster. */

import { existsSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { linesIn } from '../fixtures/old-release.ts';
import { CONTAINER, noContainers } from '../helpers/container.ts';
import { oneLine } from '../helpers/one-line.ts';
import { linkIn, PAGE_NOTICE } from '../helpers/page-link.ts';
import { until } from '../helpers/poll.ts';
import { projectRoot } from '../helpers/processes.ts';
import { testUnless } from '../helpers/skip.ts';
import { scaled } from '../helpers/soak.ts';
import { run } from './commands.ts';
import { EXECUTABLE, Installation } from './installation.ts';
import { checkDemoResults, RUN_DEMO, writeDemoJob } from './jobs.ts';
import { probeLibraries } from './library-probes.ts';

const LINES = 100_000;
/** The job is killed once it has stored this much. */
const KILL_AT_BYTES = 200_000;

/** Each record leaves an orphan, which exits once PID 1 has adopted it. */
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

const installation = new Installation();
test.after.always('no process is left running', () => installation.remove());

test.serial('the executable starts without Node and prints its version', async (t) => {
  const { version } = JSON.parse(readFileSync(join(projectRoot, 'package.json'), 'utf8'));
  const { executable, home } = installation;
  for (const word of ['version', '--version']) {
    const { stdout } = await run(t, [executable, word], { cwd: home, env: {} });
    t.is(stdout, `${version}\n`);
  }
});

test.serial('the executable runs the demo job with exact results', async (t) => {
  const dir = installation.folder('demo');
  writeDemoJob(dir, { lines: LINES });
  await installation.run(t, dir, RUN_DEMO);
  await checkDemoResults(t, dir);
});

test.serial('the executable resumes a killed job with exact results', async (t) => {
  const dir = installation.folder('killed');
  writeDemoJob(dir, { lines: scaled(40_000, LINES), rate: 10_000 });
  const first = installation.start(t, dir, RUN_DEMO);
  await until(() => bytesUnder(join(dir, '.rainstorm', 'hydfs')) > KILL_AT_BYTES, {
    what: 'the data directory to grow',
  });
  t.like(await first.kill('SIGKILL'), { signal: 'SIGKILL' }, 'the job was still running');
  await installation.untilNothingRuns();
  const { stderr } = await installation.run(t, dir, RUN_DEMO);
  t.regex(stderr, /resum/i);
  await checkDemoResults(t, dir);
});

test.serial('the executable embeds the web UI', async (t) => {
  const dir = installation.folder('page');
  writeDemoJob(dir, { rate: 10 });
  const running = installation.start(t, dir, [...RUN_DEMO, '--ui']);
  await until(() => PAGE_NOTICE.test(running.stderr()), { what: 'the link to the web UI' });
  const link = linkIn(running.stderr(), [EXECUTABLE]);
  const html = await (await fetch(link)).text();
  t.regex(html, /<script>\S/);
  t.regex(html, /<style>\S/);
  const headers = { authorization: `Bearer ${new URL(link).hash.slice(1)}` };
  const isListed = async () => {
    const response = await fetch(new URL('/api/view', link), { headers });
    const { jobs = [] } = await response.json();
    return jobs.length > 0;
  };
  await until(isListed, { what: 'the web UI to list the job' });
});

test.serial('the executable embeds the manual and the Prometheus alerts', async (t) => {
  const help = await installation.run(t, installation.home, ['help', 'python']);
  t.regex(help.stdout, /^Python jobs\n[\s\S]*Aggregates/);
  const alerts = await installation.run(t, installation.home, ['metrics', 'alerts']);
  t.regex(alerts.stdout, /rainstorm_dead_letters_total/);
});

test.serial('the executable loads the client library of each connector', (t) => {
  const { executable, env } = installation;
  return probeLibraries(t, executable, { cwd: installation.folder('libraries'), env });
});

test.serial('the executable reports user errors without a stack trace', async (t) => {
  const dir = installation.folder('mistakes');
  const job = writeDemoJob(dir, { lines: 100 });
  const variant = (name: string, from: string, to: string) => {
    t.true(job.includes(from), `the demo job contains ${from}`);
    writeFileSync(join(dir, name), job.replace(from, to));
    return ['run', name];
  };
  writeFileSync(join(dir, 'taken.txt'), 'mine\n');
  const mistakes = {
    dance: ['dance'],
    'gone.yaml': ['run', 'gone.yaml'],
    filtre: variant('type.yaml', 'type: filter', 'type: filtre'),
    'gone.py': variant('script.yaml', 'filter.py', 'gone.py'),
    'gone.csv': variant('source.yaml', 'file: signs.csv', 'file: gone.csv'),
    'taken.txt': variant('taken.yaml', 'file: counts.txt', 'file: taken.txt'),
  };
  for (const [culprit, args] of Object.entries(mistakes)) {
    const { code, stderr } = await installation.start(t, dir, args).ended;
    t.is(code, 2, stderr);
    t.true(oneLine(stderr).includes(culprit), stderr);
    t.regex(oneLine(stderr), /^\S.*\n$/);
  }
  t.is(readFileSync(join(dir, 'taken.txt'), 'utf8'), 'mine\n');
});

testUnless(
  noContainers(),
  'as PID 1, the executable reaps orphans and obeys SIGTERM',
  async (t) => {
    const dir = installation.folder('container');
    writeFileSync(join(dir, 'in.txt'), 'line\n'.repeat(ORPHANS));
    writeFileSync(join(dir, 'orphaner.py'), ORPHANER);
    const job = {
      sources: [{ file: 'in.txt', follow: true }],
      stages: [{ name: 'orphans', type: 'transform', run: 'orphaner.py' }],
      sink: { file: 'out.txt' },
    };
    writeFileSync(join(dir, 'job.yaml'), JSON.stringify(job));
    const container = installation.startUnder(t, CONTAINER, dir, ['run', 'job.yaml', '--quiet']);
    await until(() => linesIn(join(dir, 'out.txt')) === ORPHANS, { what: 'all results' });
    const [init] = childrenOf(container.pid);
    await until(() => childrenOf(init).length === 1, { what: 'PID 1 to reap the orphans' });
    process.kill(init, 'SIGTERM');
    t.like(await container.ended, { code: 0 });
  },
);

function childrenOf(pid: number): number[] {
  const listed = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').trim();
  return listed === '' ? [] : listed.split(' ').map(Number);
}

function bytesUnder(dir: string): number {
  if (!existsSync(dir)) return 0;
  let bytes = 0;
  for (const name of readdirSync(dir, { recursive: true, encoding: 'utf8' })) {
    const stats = statSync(join(dir, name), { throwIfNoEntry: false });
    if (stats?.isFile()) bytes += stats.blocks * 512;
  }
  return bytes;
}
