/**
 * The program as the first process of a container: it waits for orphans, which the system gives to
 * process 1, and is asked to end, fed and judged by its exit code as anywhere else.
 */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { type Patch, Workshop } from '../crash/program.ts';
import { CONTAINER, noContainers } from '../helpers/container.ts';
import { until } from '../helpers/poll.ts';
import { type Running, startProcess } from '../helpers/processes.ts';
import { testUnless } from '../helpers/skip.ts';
import { tmpDir } from '../helpers/tmp-dir.ts';

const LINES = 30;
/** Its background commands outlive the shells that start them. */
const OPERATOR = `import subprocess, sys
while key := sys.stdin.readline():
    value = sys.stdin.readline()
    subprocess.run('sleep 0.01 &', shell=True)
    print('forward')
    print(key + value, end='', flush=True)
`;
const asItIs: readonly Patch[] = [];
const staysFirst: readonly Patch[] = [{ file: 'main.ts', from: 'leaveFirstProcess();\n', to: '' }];

const workshop = new Workshop();
test.after.always(() => workshop.close());

async function startJob(t: ExecutionContext, patches: readonly Patch[]): Promise<Running> {
  const cwd = tmpDir(t);
  writeFileSync(join(cwd, 'in.txt'), 'line\n'.repeat(LINES));
  writeFileSync(join(cwd, 'op.py'), OPERATOR);
  const source = 'sources: [{ file: in.txt, follow: true }]';
  const stages = 'stages: [{ name: s, type: transform, run: op.py }]';
  writeFileSync(join(cwd, 'job.yaml'), `${source}\n${stages}\nsink: { file: out.txt }\n`);
  const { command, env } = await workshop.build(patches);
  const words = [...CONTAINER, ...command, 'run', 'job.yaml', '--quiet'];
  const running = startProcess(t, words, { cwd, env });
  const written = (): number => linesOf(join(cwd, 'out.txt'));
  await until(() => written() === LINES, { what: 'all answers' });
  return running;
}

function linesOf(path: string): number {
  try {
    return readFileSync(path, 'utf8').split('\n').length - 1;
  } catch {
    return 0; // not made yet
  }
}

function childrenOf(pid: number): { readonly pid: number; readonly state: string }[] {
  const found: { pid: number; state: string }[] = [];
  for (const name of readdirSync('/proc').filter((each) => /^\d+$/.test(each))) {
    const stat = statOf(name);
    const [state, parent] = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
    if (Number(parent) === pid) found.push({ pid: Number(name), state });
  }
  return found;
}

function statOf(pid: string): string {
  try {
    return readFileSync(`/proc/${pid}/stat`, 'utf8');
  } catch {
    return ''; // it has ended meanwhile
  }
}

const zombies = ({ pid }: Running): number =>
  childrenOf(childrenOf(pid)[0].pid).filter(({ state }) => state === 'Z').length;

testUnless(
  noContainers(),
  'orphans are waited for in a container, which ends as it is told',
  async (t) => {
    const running = await startJob(t, asItIs);
    await until(() => zombies(running) === 0, { what: 'the end of all zombies' });
    process.kill(childrenOf(running.pid)[0].pid, 'SIGTERM');
    const { code, stderr } = await running.ended;
    t.is(code, 0, stderr);
    t.regex(stderr, /suspend|resum|again/);
  },
);

testUnless(
  noContainers(),
  'a program that stays process 1 would keep every orphan as a zombie',
  async (t) => {
    const running = await startJob(t, staysFirst);
    t.is(await until(() => zombies(running) === LINES && LINES, { what: 'the zombies' }), LINES);
    await running.kill('SIGKILL');
  },
);

testUnless(
  noContainers(),
  'exit codes and stdin pass through the first process of a container',
  async (t) => {
    const { command, env } = await workshop.build();
    const cwd = tmpDir(t);
    const program = [...CONTAINER, ...command].map((word) => `'${word}'`).join(' ');
    const script = `set -e
      ${program} fs create note < /dev/null
      echo hello | ${program} fs append note
      ${program} fs cat note
      ${program} nonsense || exit $?`;
    const { code, stdout } = await startProcess(t, ['sh', '-c', script], { cwd, env }).ended;
    t.is(stdout.trim().split('\n').at(-1), 'hello');
    t.is(code, 2);
  },
);
