/**
 * `npm run record:release -- [--bin PATH] [PATTERN...]`: records what the executable of the last release does with the
 * examples of its manual, and with the scripts. The executable is built from the Git history unless `--bin` names it.
 */
import { execFileSync } from 'node:child_process';
import { resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { buildRelease, LAST_RELEASE } from '../../scripts/lib/releases.mjs';
import { readPrograms, writeProgram } from './corpus.ts';
import { manualPrograms } from './manual.ts';
import { keeps, WILDCARD } from './outcome.ts';
import { formatOutcome, type Program } from './program.ts';
import { LIVE, runProgram } from './run-program.ts';
import { Services } from './services.ts';
import { NEVER_ENDED } from './shell.ts';

const { values, positionals: patterns } = parseArgs({
  options: { bin: { type: 'string' } },
  allowPositionals: true,
});
const executable = resolve(values.bin ?? buildRelease(LAST_RELEASE));
const { commit } = JSON.parse(execFileSync(executable, ['version', '--json']).toString());
if (!commit.startsWith(LAST_RELEASE))
  throw new Error(`${executable} was built from ${commit}, not from ${LAST_RELEASE}`);

const services = new Services();
try {
  const scripts = readPrograms().filter(({ name }) => name.startsWith('scripts/'));
  const programs = [...manualPrograms(LAST_RELEASE), ...scripts].filter(isSelected);
  if (programs.length === 0) throw new Error(`no program matches ${patterns.join(' ')}`);
  const withServices = programs.filter(({ needs }) => needs.length > 0);
  const others = programs.filter(({ needs }) => needs.length === 0).values();
  // Two programs run at a time, but only one of them uses the servers.
  await Promise.all([recordEach(withServices).then(() => recordEach(others)), recordEach(others)]);
} finally {
  await services.close();
}

function isSelected({ name }: Program): boolean {
  return patterns.length === 0 || patterns.some((pattern) => name.includes(pattern));
}

async function recordEach(programs: Iterable<Program>): Promise<void> {
  for (const program of programs) {
    const problems = await record(program).catch((error) => [error.stack]);
    const verdict = problems.length === 0 ? 'ok    ' : 'FAILED';
    console.log([`${verdict} ${program.name}`, ...problems].join('\n'));
    if (problems.length > 0) process.exitCode = 1;
  }
}

async function record(program: Program): Promise<string[]> {
  const observations = await runProgram(program, { rainstorm: [executable], services });
  const steps: Program['steps'][number][] = [];
  let commands = 0;
  for (const step of program.steps) {
    if (step.kind === 'file') {
      steps.push(step);
      continue;
    }
    const { stderr, ...outcome } = observations[commands++];
    const report = [`$ ${step.line}`, ...formatOutcome(outcome), stderr.trimEnd()];
    const hasWildcard = step.recorded.stdout.some((line) => line.includes(WILDCARD));
    const mustMatch = hasWildcard || LIVE.test(step.line);
    const isMissed = mustMatch && !keeps(step.line, outcome, step.recorded);
    if (outcome.code === NEVER_ENDED || isMissed) return report;
    // The author should see whether a failure is the one that the script means to record.
    if (outcome.code !== 0) console.log(`       ${program.name}: ${report.join('\n')}`);
    steps.push(hasWildcard ? step : { ...step, recorded: outcome });
  }
  writeProgram({ ...program, steps });
  return [];
}
