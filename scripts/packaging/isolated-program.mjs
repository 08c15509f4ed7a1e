/** Runs a copy of `bin/rainstorm` in a folder of its own for `check-package.mjs`, and finds what it leaves running. */
import { spawn, spawnSync } from 'node:child_process';
import {
  chmodSync,
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  realpathSync,
  rmSync,
  symlinkSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { Complaint, root } from '../lib/setup.mjs';

/** For a busy machine, on which also an end takes its time. */
export const RUN_MS = 300_000;
export const END_MS = 60_000;

/** The folder, which is removed by `cleanUp`. */
export const place = realpathSync(mkdtempSync(join(tmpdir(), 'rainstorm-package-')));

/** Copies the program, and gives it a PATH of its own. */
export function install() {
  insist(
    existsSync(join(root, 'bin', 'rainstorm')),
    'the file does not exist; build it with `npm run package`',
  );
  copyFileSync(join(root, 'bin', 'rainstorm'), join(place, 'rainstorm'));
  chmodSync(join(place, 'rainstorm'), 0o755);
  mkdirSync(join(place, 'path'));
  const python = spawnSync('python3', ['-c', 'import sys; print(sys.executable)'], {
    encoding: 'utf8',
  });
  symlinkSync(python.stdout.trim(), join(place, 'path', 'python3'));
  for (const tool of ['sh', 'env']) symlinkSync(`/usr/bin/${tool}`, join(place, 'path', tool));
}

export function cleanUp() {
  for (const { pid } of processesHere()) kill(pid);
  rmSync(place, { recursive: true, force: true });
}

export function insist(condition, problem) {
  if (!condition) throw new Complaint(`bin/rainstorm: ${problem}`);
}

export function start(cwd, args) {
  return startAs(join(place, 'rainstorm'), cwd, args);
}

export function startAs(command, cwd, args, limitMs = RUN_MS) {
  const child = spawn(command, args, {
    cwd,
    env: { PATH: join(place, 'path'), HOME: place, TMPDIR: place, LANG: 'C.UTF-8' },
    stdio: ['ignore', 'pipe', 'pipe'],
    timeout: limitMs,
    killSignal: 'SIGKILL',
  });
  const text = { stdout: '', stderr: '' };
  for (const name of ['stdout', 'stderr']) {
    child[name].setEncoding('utf8').on('data', (chunk) => {
      text[name] += chunk;
    });
  }
  const running = { pid: child.pid, over: false, text, ended: null };
  running.ended = new Promise((resolve, reject) => {
    child.once('error', reject);
    child.once('exit', (code, signal) => {
      running.over = true;
      const end = () => resolve({ code, signal, ...text });
      child.once('close', end);
      setTimeout(end, END_MS).unref();
    });
  });
  return running;
}

/** Runs a command that must succeed; returns how it ended. */
export async function succeed(cwd, args) {
  const ended = await start(cwd, args).ended;
  insist(ended.code === 0, `\`${args.join(' ')}\` ended with ${outcome(ended)}`);
  return ended;
}

export async function waitFor(condition, running, what) {
  const deadline = Date.now() + RUN_MS / 2;
  while (!condition()) {
    insist(
      !running.over,
      `the process exited while the check was waiting for ${what}: ${running.text.stderr}`,
    );
    insist(Date.now() < deadline, `timed out waiting for ${what}: ${running.text.stderr}`);
    await pause(20);
  }
}

export function childrenOf(pid) {
  const listed = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').trim();
  return listed === '' ? [] : listed.split(' ').map(Number);
}

export async function nothingIsLeft() {
  const deadline = Date.now() + END_MS;
  while (processesHere().length > 0 && Date.now() < deadline) await pause(50);
  const left = processesHere().map(({ pid, command }) => `${pid} (${command})`);
  insist(left.length === 0, `still running: ${left.join(', ')}`);
}

/** The processes that run the copied program, or from or with anything of its directory. */
function processesHere() {
  return readdirSync('/proc')
    .filter((entry) => /^\d+$/.test(entry) && Number(entry) !== process.pid)
    .map((pid) => ({ pid: Number(pid), ...lookAt(pid) }))
    .filter(({ traces }) => traces.some((trace) => trace.includes(place)));
}

function lookAt(pid) {
  try {
    const command = readFileSync(`/proc/${pid}/cmdline`, 'utf8').replaceAll('\0', ' ').trim();
    return {
      command,
      traces: [command, readlinkSync(`/proc/${pid}/exe`), readlinkSync(`/proc/${pid}/cwd`)],
    };
  } catch (error) {
    if (['ENOENT', 'ESRCH', 'EACCES'].includes(error.code)) return { command: '', traces: [] };
    throw error;
  }
}

export function kill(pid) {
  try {
    process.kill(pid, 'SIGKILL');
  } catch (error) {
    if (error.code !== 'ESRCH') throw error;
  }
}

export function outcome({ code, signal, stderr }) {
  return `${signal ?? `exit code ${code}`} and stderr ${JSON.stringify(stderr.trim())}`;
}
