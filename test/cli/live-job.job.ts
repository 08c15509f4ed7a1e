import { once } from 'node:events';
import { appendFileSync, readdirSync, readFileSync, statSync, watch, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { Node } from '../../src/node/index.ts';
import { oneLine } from '../helpers/one-line.ts';
import { until } from '../helpers/poll.ts';
import { rainstorm, startRainstorm } from '../helpers/processes.ts';
import { tmpDir } from '../helpers/tmp-dir.ts';
import { command, linesOf, writeFollowJob } from './helpers.ts';

const LINES = 300;

/** The job has written every line that there was. */
async function untilCopied(cwd: string, lines: number): Promise<void> {
  const out = join(cwd, 'out.txt');
  const count = (): number => readFileSync(out, 'utf8').split('\n').length - 1;
  await until(() => statSync(out, { throwIfNoEntry: false }) !== undefined && count() === lines, {
    what: `${lines} lines of output`,
  });
}

function sortedLines(cwd: string): string[] {
  return readFileSync(join(cwd, 'out.txt'), 'utf8').split('\n').filter(Boolean).sort();
}

test.serial(
  'a job at work in another process is listed, verified, read from and stopped',
  async (t) => {
    const cwd = tmpDir(t);
    writeFollowJob(cwd, LINES);
    const running = startRainstorm(t, ['run', 'job.yaml'], { cwd });
    const ask = (...args: string[]) => command(cwd, args);
    await untilCopied(cwd, LINES);

    const job = async () => JSON.parse((await ask('jobs', '--json')).stdout)[0];
    await until(async () => (await job()).state === 'running', { what: 'the job to run' });
    t.like(await job(), { name: 'copy', state: 'running', reason: null });
    // What was written is counted in the next report, a moment later.
    const tasks = await until(
      async () => {
        const listed = JSON.parse((await ask('tasks', '--json')).stdout);
        return listed[1]?.counts.in + listed[2]?.counts.in === LINES ? listed : null;
      },
      { what: 'the counts of all lines' },
    );
    t.deepEqual(
      tasks.map(({ name, state, epoch }: Record<string, unknown>) => [name, state, epoch]),
      [
        ['copy/source[0]', 'running', 1],
        ['copy/say[0]', 'running', 1],
        ['copy/say[1]', 'running', 1],
      ],
    );
    t.is(tasks[1].operator, 'say.py');
    t.true(tasks[1].pids.length === 1 && tasks[1].pids[0] > 0);
    for (const { logFile } of tasks) t.true(statSync(logFile).size > 0);
    const killed = await ask('kill-task', tasks[1].vm, `${tasks[1].pids[0]}`);
    t.is(killed.code, 0, killed.stderr);
    const table = (await ask('tasks', 'copy')).stdout;
    t.regex(table, /^VM +PID +TASK +STATE +EPOCH +IN +OUT +RATE +BUSY +OPERATOR +LOG FILE\n/);

    for (const clusterCommand of ['members', 'voters', 'points', 'leave']) {
      const refused = await ask(clusterCommand);
      t.is(refused.code, 3);
      t.regex(oneLine(refused.stderr), /this command needs a cluster, .* `rainstorm jobs`/);
    }

    const verdict = await ask('verify', 'copy');
    t.is(verdict.code, 0, verdict.stdout);
    t.regex(verdict.stdout, /PROVED: job copy \(\w{8}, running\): .*exactly once, so far/);
    t.regex(
      (await ask('logs', 'copy', 'say', '--grep', 'in\\.txt:29$')).stdout,
      /^seen in\.txt:29\n$/,
    );
    t.regex((await ask('logs', 'copy')).stdout, /^\S+Z job copy \(\w+\) was submitted\n/);

    appendFileSync(join(cwd, 'in.txt'), linesOf(LINES, LINES + 20));
    await untilCopied(cwd, LINES + 20);
    const stopped = await ask('stop', 'copy');
    t.is(stopped.code, 0, stopped.stderr);
    t.regex(stopped.stdout, /^job copy \(\w{8}\) is stopped: 320 records in, 320 out\n$/);
    const ended = await running.ended;
    t.is(ended.code, 0, ended.stderr);
    t.regex(ended.stderr, /^ {2}operator restarts +1$/m, 'the operator that was killed');
    const after = JSON.parse((await ask('tasks', 'copy', '--json')).stdout);
    const lasting = ({ name, vm, operator, logFile }: Record<string, unknown>): unknown => {
      return { name, vm, operator, logFile };
    };
    t.deepEqual(after.map(lasting), tasks.map(lasting), 'the listing says the same afterwards');
    t.deepEqual(
      sortedLines(cwd),
      linesOf(0, LINES + 20)
        .split('\n')
        .filter(Boolean)
        .sort(),
    );
    const proof = await ask('verify', 'copy', '--json');
    t.is(proof.code, 0);
    t.like(JSON.parse(proof.stdout), { proved: true, complete: true, state: 'stopped' });
  },
);

test.serial(
  'looking at what a crash left starts nothing, and stopping it finishes what was read',
  async (t) => {
    const cwd = tmpDir(t);
    writeFollowJob(cwd, LINES);
    const running = startRainstorm(t, ['run', 'job.yaml'], { cwd });
    await untilCopied(cwd, LINES);
    await running.kill('SIGKILL');
    const ask = (...args: string[]) => command(cwd, args);

    const [job] = JSON.parse((await ask('jobs', '--json')).stdout);
    t.like(job, { name: 'copy', state: 'suspended' });
    const unknown = /copy +suspended +\S+ \S+ +- +- +- /;
    t.regex((await ask('jobs')).stdout, unknown, 'what nobody has counted is not called 0');
    const size = controlBytes(cwd);
    for (const words of [
      ['jobs'],
      ['tasks'],
      ['tasks', 'copy'],
      ['fs', 'ls'],
      ['verify', 'copy'],
      ['logs', 'copy'],
    ]) {
      const { code, stderr } = await ask(...words);
      t.is(code, 0, stderr);
    }
    t.true(controlBytes(cwd) - size <= 6 * 120, 'each look leaves no more than its term');
    t.is(
      JSON.parse((await ask('tasks', 'copy', '--json')).stdout)[1].epoch,
      1,
      'no attempt was started',
    );

    const stopped = await ask('stop', job.job.slice(0, 8));
    t.is(stopped.code, 0, stopped.stdout + stopped.stderr);
    t.regex(stopped.stdout, /is stopped: 300 records in, 300 out/);
    t.deepEqual(sortedLines(cwd), linesOf(0, LINES).split('\n').filter(Boolean).sort());
    const proof = await ask('verify', 'copy');
    t.is(proof.code, 0, proof.stdout);
    const again = await ask('stop', 'copy', '--now');
    t.is(again.code, 0, again.stderr);
    t.regex(again.stdout, /is stopped: 300 records in, 300 out/);
  },
);

test.serial('a run waits for a command that only looks, and begins when it has left', async (t) => {
  const cwd = tmpDir(t);
  writeFileSync(join(cwd, 'in.txt'), linesOf(0, 3));
  const form = ['rainstorm', '1', '1', 'identity', 'none', 'transform', '1', 'in.txt'];
  const data = join(cwd, '.rainstorm');
  const looking = await Node.open({ data, idle: true });
  const watcher = watch(data);
  t.teardown(() => watcher.close());
  const knocked = once(watcher, 'change');
  const running = command(cwd, [...form, 'false', '0', '0', '0', 'out.txt', 'true']);
  await knocked;
  await looking.close();
  const { code, stderr } = await running;
  t.is(code, 0, stderr);
});

test.serial('an output that was changed is refuted with exit code 1 and named', async (t) => {
  const cwd = tmpDir(t);
  writeFollowJob(cwd, 20);
  const running = startRainstorm(t, ['run', 'job.yaml'], { cwd });
  await untilCopied(cwd, 20);
  const stopped = await command(cwd, ['stop', 'copy', '--now', '--json']);
  t.is(stopped.code, 0, stopped.stderr);
  t.is(JSON.parse(stopped.stdout).state, 'cancelled');
  await running.ended;
  const again = await command(cwd, ['stop', 'copy']);
  t.regex(again.stdout, /^job copy \(\w+\) is cancelled\n$/, 'what nobody knows is not told');
  appendFileSync(join(cwd, 'out.txt'), 'one more\n');
  const refuted = await rainstorm(t, ['verify', 'copy'], { cwd });
  t.is(refuted.code, 1);
  t.regex(refuted.stdout, /copy +refuted/);
  t.regex(
    refuted.stdout,
    /REFUTED: job copy .*out\.txt has \d+ bytes, more than the \d+ of the file in HyDFS\n$/,
  );
});

function controlBytes(cwd: string): number {
  const dir = join(cwd, '.rainstorm', 'control');
  return readdirSync(dir).reduce((sum, name) => sum + statSync(join(dir, name)).size, 0);
}
