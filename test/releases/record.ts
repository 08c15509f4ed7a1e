/**
 * `npm run record:release -- RELEASE [--bin PATH] [--join] [PATTERN...]`: records what the executable of a release
 * does with the examples of its manual, and with the scripts that list it. `--join` first adds the release to the
 * scripts of the release before it. The executable is built from the Git history unless `--bin` names it.
 */
import { execFileSync } from 'node:child_process';
import { resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { buildRelease } from '../../scripts/lib/releases.mjs';
import { RELEASES, readPrograms, writeProgram } from './corpus.ts';
import { manualPrograms } from './manual.ts';
import { keeps, WILDCARD } from './outcome.ts';
import { commandsOf, formatOutcome, type Program, recordingOf } from './program.ts';
import { LIVE, runProgram } from './run-program.ts';
import { Services } from './services.ts';
import { NEVER_ENDED } from './shell.ts';

const { values, positionals } = parseArgs({
  options: { bin: { type: 'string' }, join: { type: 'boolean' } },
  allowPositionals: true,
});
const [release, ...patterns] = positionals;
if (!RELEASES.includes(release)) throw new Error(`name one of the releases ${RELEASES.join(', ')}`);
const executable = resolve(values.bin ?? buildRelease(release));
const version = execFileSync(executable, ['version', '--json']).toString();
// The first release does not print its commit.
const commit = /"commit": "(\w+)"/.exec(version)?.[1];
if (commit !== undefined && !commit.startsWith(release))
  throw new Error(`${executable} was built from ${commit}, not from ${release}`);

const services = new Services();
try {
  const programs = programsOfRelease().filter(isSelected);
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

function programsOfRelease(): Program[] {
  const stored = readPrograms();
  const previous = RELEASES[RELEASES.indexOf(release) - 1];
  const scripts = stored.filter(({ name, releases }) => {
    const joins = values.join && name.startsWith('scripts/') && releases.includes(previous);
    return joins || (!name.startsWith('manual/') && releases.includes(release));
  });
  return [...manualPrograms(release, stored), ...scripts];
}

async function record(program: Program): Promise<string[]> {
  const [first] = program.releases;
  const observations = await runProgram(program, {
    rainstorm: [executable],
    services,
    awaited: (command) => recordingOf(command, first),
  });
  for (const [index, command] of commandsOf(program).entries()) {
    const { stderr, ...outcome } = observations[index];
    const report = [`$ ${command.line}`, ...formatOutcome(outcome), stderr.trimEnd()];
    const written = recordingOf(command, first);
    const hasWildcard = written.stdout.some((line) => line.includes(WILDCARD));
    const mustMatch = hasWildcard || LIVE.test(command.line);
    const isMissed = mustMatch && !keeps(command.line, outcome, written);
    if (outcome.code === NEVER_ENDED || isMissed) return report;
    // The author should see whether a failure is the one that the script means to record.
    if (outcome.code !== 0) console.log(`       ${program.name}: ${report.join('\n')}`);
    command.outcomes.set(release, hasWildcard ? written : outcome);
  }
  if (!program.releases.includes(release)) program.releases.push(release);
  writeProgram(program);
  return [];
}
