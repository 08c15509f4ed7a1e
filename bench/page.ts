/**
 * What the page in the browser costs the process that serves it, with 100 tasks to show.
 *
 *   RAINSTORM_BIN=bin/rainstorm node bench/page.ts [--small]
 *
 * A job follows a log that gets nothing, so that what is left is the engine at rest. Its processor time is taken in
 * spans that change places: nobody looks, and somebody has the page open, which asks as the browser does. The
 * difference is the page. Not measured: the browser, and a cluster, whose nodes answer over the network.
 */

import { spawn } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { sleep, systemClock } from '../src/core/index.ts';
import { linkIn, PAGE_NOTICE } from '../test/helpers/page-link.ts';
import { untilText } from '../test/helpers/poll.ts';
import { benchOptions, machineLine, median, print, printTable } from './harness.ts';

const { small } = benchOptions();
const ROUNDS = small ? 1 : 5;
const SPAN_MS = small ? 2000 : 10_000;
/** As `src/page/browser` asks. */
const VIEW_MS = 2000;
const NIGHT_EVERY = 15;
const STAGES = 5;
/** Of each stage, of which one has keys and so an operator. */
const TASKS = 20;
/** The unit of /proc/PID/stat. */
const TICKS_A_SECOND = 100;

const stages = Array.from({ length: STAGES }, (_, i) => {
  return `  - { name: s${i}, type: transform, run: identity, tasks: 1, tasksMax: ${TASKS} }`;
});
const JOB = `name: idle
sources: [{ file: app.log, follow: true }]
stages:
${stages.join('\n')}
sink: { file: out.txt }
`;

const dir = mkdtempSync(join(tmpdir(), 'rainstorm-page-'));

/** Processor seconds of the process `pid`, without its children. */
function processorSeconds(pid: number): number {
  const stat = readFileSync(`/proc/${pid}/stat`, 'utf8');
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  return (Number(fields[11]) + Number(fields[12])) / TICKS_A_SECOND;
}

class Viewer {
  readonly #link: URL;
  bytes = 0;

  constructor(link: string) {
    this.#link = new URL(link);
  }

  async look(ms: number): Promise<void> {
    const end = systemClock.now() + ms;
    for (let i = 0; systemClock.now() < end; i++) {
      this.bytes = (await this.#ask('/api/view')).length;
      if (i % NIGHT_EVERY === 0) await this.#ask('/api/night');
      await sleep(systemClock, VIEW_MS);
    }
  }

  async #ask(path: string): Promise<string> {
    const authorization = `Bearer ${this.#link.hash.slice(1)}`;
    const answer = await fetch(new URL(path, this.#link), { headers: { authorization } });
    if (!answer.ok) throw new Error(`${path} was answered with ${answer.status}`);
    return answer.text();
  }
}

async function main(): Promise<void> {
  print(machineLine());
  writeFileSync(join(dir, 'job.yaml'), JOB);
  writeFileSync(join(dir, 'app.log'), 'begin\n');
  const bin = process.env.RAINSTORM_BIN;
  const tree = fileURLToPath(new URL('../src/main.ts', import.meta.url));
  const [command, ...first] = bin === undefined ? [process.execPath, tree] : [bin];
  const child = spawn(command, [...first, 'run', 'job.yaml', '--ui'], {
    cwd: dir,
    stdio: ['ignore', 'ignore', 'pipe'],
  });
  const ended = new Promise((resolve) => child.once('exit', resolve));
  try {
    const [notice] = await untilText(child.stderr, PAGE_NOTICE, { what: 'the link' });
    const link = linkIn(notice, [command, ...first]);
    await untilText(child.stderr, /running/, { what: 'the job to run' });
    child.stderr.resume();
    await report(child.pid ?? 0, new Viewer(link));
  } finally {
    child.kill('SIGKILL');
    await ended;
    rmSync(dir, { recursive: true, force: true });
  }
}

async function report(pid: number, viewer: Viewer): Promise<void> {
  const rest: number[] = [];
  const open: number[] = [];
  const spend = async (work: Promise<void>): Promise<number> => {
    const [before, at] = [processorSeconds(pid), systemClock.now()];
    await work;
    return ((processorSeconds(pid) - before) * 100_000) / (systemClock.now() - at);
  };
  await viewer.look(VIEW_MS); // what is done once
  for (let round = 0; round < ROUNDS; round++) {
    rest.push(await spend(sleep(systemClock, SPAN_MS)));
    open.push(await spend(viewer.look(SPAN_MS)));
  }
  const percent = (share: number): string => `${share.toFixed(2)}%`;
  printTable(
    ['of a core', 'median', 'least', 'most'],
    [
      ['nobody looks', ...[median(rest), Math.min(...rest), Math.max(...rest)].map(percent)],
      ['page open', ...[median(open), Math.min(...open), Math.max(...open)].map(percent)],
    ],
  );
  print(`the page costs ${percent(median(open) - median(rest))}; a view has ${viewer.bytes} bytes`);
}

await main();
