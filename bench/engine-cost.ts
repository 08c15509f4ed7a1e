/** The CPU time and memory of the engine's own process, without its operators. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { present, sleep, systemClock } from '../src/core/index.ts';
import { peakMebibytes } from './harness.ts';

const LOOK_MS = 20;
/** The unit of processor time in `/proc`. */
const TICK_MS = 10;

export interface Cost {
  readonly ms: number;
  readonly cpu: number;
  readonly mebibytes: number;
}

/** Runs the bundle `program` in `cwd`; the costs are those of its last look, at most `LOOK_MS` before its end. */
export async function engineCost(
  program: string,
  cwd: string,
  words: readonly string[],
): Promise<Cost> {
  const start = systemClock.now();
  const child = spawn(process.execPath, [program, ...words], {
    cwd,
    stdio: ['ignore', 'ignore', 'pipe'],
  });
  let said = '';
  child.stderr.setEncoding('utf8').on('data', (text: string) => {
    said += text;
  });
  const pid = present(child.pid, 'Node.js could be started');
  const ended = once(child, 'close');
  let [cpu, mebibytes] = [0, 0];
  while (child.exitCode === null && child.signalCode === null) {
    cpu = Math.max(cpu, processorMs(pid));
    mebibytes = Math.max(mebibytes, peakMebibytes(pid));
    await Promise.race([sleep(systemClock, LOOK_MS), ended]);
  }
  const [code] = await ended;
  if (code !== 0) throw new Error(`${words.join(' ')} ended with ${code}: ${said}`);
  return { ms: systemClock.now() - start, cpu, mebibytes };
}

/** The processor time that process `pid` has used. */
export function processorMs(pid: number): number {
  const fields = readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ')[1].split(' ');
  return (Number(fields[11]) + Number(fields[12])) * TICK_MS;
}
