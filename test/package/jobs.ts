/** The jobs that the tests of the packages run. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ExecutionContext } from 'ava';
import { makeSigns } from '../../scripts/make-signs.mjs';
import { projectRoot } from '../helpers/processes.ts';
import { run } from './commands.ts';

const DEMO = join(projectRoot, 'scripts', 'demo');
export const RUN_DEMO = ['run', 'signs.yaml'];

/** Writes `signs.yaml` and its input into `dir`, and returns the job's text. A `rate` of 0 is unlimited. */
export function writeDemoJob(dir: string, { lines = 20_000, rate = 0 } = {}): string {
  makeSigns({ lines, seed: 7, out: join(dir, 'signs.csv') });
  const pace = rate === 0 ? '' : `\n    rate: ${rate}`;
  const job = readFileSync(join(DEMO, 'signs.yaml'), 'utf8')
    .replace('file: ../../sample/signs.csv', `file: signs.csv${pace}`)
    .replace('file: ../../sample/counts.txt', 'file: counts.txt');
  writeFileSync(join(dir, 'signs.yaml'), job);
  return job;
}

/** Checks the output of the demo job with a program that shares no code with RainStorm. */
export async function checkDemoResults(t: ExecutionContext, cwd: string): Promise<void> {
  const oracle = ['python3', join(DEMO, 'check_counts.py'), 'signs.csv', 'counts.txt'];
  await run(t, oracle, { cwd, env: process.env });
}

/** Writes a job that copies `source` to `sink`, and returns the name of its file. */
export function writeCopyJob(
  dir: string,
  name: string,
  { source, sink }: { source: object; sink: object },
): string {
  const stages = [{ name: 'same', type: 'transform', run: 'identity' }];
  writeFileSync(join(dir, `${name}.yaml`), JSON.stringify({ sources: [source], stages, sink }));
  return `${name}.yaml`;
}
