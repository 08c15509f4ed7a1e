/**
 * `npm test`: sets up, runs the gates side by side and then the short half of the tests
 * (lib/test-series.mjs), and prints one line `N passed, N failed, N skipped`.
 *
 * `npm test -- <patterns>` runs both halves of the ava files whose path holds one of the patterns (or
 * matches it as a glob); arguments that begin with `-` (as `--name=value`) go to ava. With `--short`
 * or `--long` as the first argument, only that half runs, and globs are not allowed. `--series` is
 * `--long` with all its repetition.
 *
 * 1. The numbers are ava's tests plus the gates. Ava's own events are counted, not its output; when
 *    they end before ava said `end`, ava itself counts as failed, and so does a run of no tests.
 * 2. A process that a gate leaves running counts as a failure and is killed.
 * 3. Ctrl-C ends everything that was started.
 * 4. The ten test files that took longest are listed before the numbers, and what all took of the processors.
 * 5. A run of one half reads `src` as one script, which starts sooner, and whose lines a stack trace
 *    then has, and tests may keep their files in memory (lib/memory-folder.mjs). In the short half, test
 *    files of a folder share processes (lib/test-groups.mjs). A run of both halves does none of this.
 * 6. Skipped tests are listed with their reasons. With RAINSTORM_TEST_NO_SKIPS=1, which .ci/run sets,
 *    each of them counts as failed.
 */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { availableParallelism, tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { readTally, verdictOf } from './lib/ava-tally.mjs';
import { leftovers, run } from './lib/children.mjs';
import { withOwnFiles } from './lib/grouped-titles.mjs';
import { filesToCheck, pythonChecks } from './lib/python-checks.mjs';
import { Complaint, environment, root, setUp, withComplaints } from './lib/setup.mjs';
import { selectTests, testFilesUnder } from './lib/test-files.mjs';
import { groupsOf } from './lib/test-groups.mjs';
import { makePython } from './lib/test-python.mjs';
import { hasHalf, SOAK_ONLY } from './lib/test-series.mjs';
import { installTestServers } from './lib/test-servers.mjs';

/** Test files at a time, of which many wait: two more than processors, up to this. */
const CONCURRENCY_MAX = 4;
const HALVES = new Map([
  ['--short', 'short'],
  ['--long', 'long'],
  ['--series', 'long'],
]);
const NODE_MAJOR = 24;
/** The compiler and the bundler are written in Go, and live shortly: a quarter of their time was for garbage. */
const SELDOM = { GOGC: '400' };
const AVA_NOTICES =
  /^.*(?:Experiments are enabled\. These are unsupported|Using configuration from ).*\n\n?/gm;

const total = { passed: 0, failures: [], skips: [] };

await withComplaints(async () => {
  await setUp();
  const args = process.argv.slice(2);
  const selection = select(args);
  if (selection.half !== undefined) await installTestServers();
  await ava(selection, args.length === 0 ? gates() : []);
  const { lines, code } = verdictOf(total, process.env.RAINSTORM_TEST_NO_SKIPS === '1');
  console.log(lines.join('\n'));
  return code;
});

/** `{ half, omitsSoak, patterns, flags }`. Without a half both run; with one, the patterns are paths. */
function select(args) {
  const folder = join(root, 'test');
  const half = args.length === 0 ? 'short' : HALVES.get(args[0]);
  const { patterns, flags } = selectTests(folder, half === undefined ? args : args.slice(1));
  if (half === undefined) return { half, patterns, flags };
  const files = patterns.length === 0 ? testFilesUnder(folder) : patterns;
  const omitsSoak = args[0] === '--long';
  const omitted = omitsSoak ? files.filter((file) => SOAK_ONLY.includes(file)) : [];
  for (const file of omitted) console.log(`left to npm run soak:series: ${file}`);
  const ofHalf = files.filter((file) => hasHalf(half, file) && !omitted.includes(file));
  if (ofHalf.length === 0) throw new Complaint(`none of these files has a ${half} test`);
  return { half, omitsSoak, patterns: ofHalf, flags };
}

/** Starts all gates. */
function gates() {
  const python = pythonChecks(filesToCheck(root));
  return [
    gate('format and lint', 'biome', ['check', '--error-on-warnings', '.']),
    gate('types', 'tsc', ['-p', '.']),
    gate('types of the page', 'tsc', ['-p', 'src/page/browser']),
    ...python.map(({ name, command, args, env }) => gate(name, command, args, env)),
  ];
}

/** Runs a check whose output matters only when it fails. */
async function gate(name, command, args, env = SELDOM) {
  const started = process.hrtime.bigint();
  const ended = await run(command, args, { cwd: root, env: environment(env) });
  if (ended.code !== 0) process.stdout.write(ended.output);
  report(name, ended.code === 0, seconds(started));
  await reportLeftovers(name, ended.session);
}

/** Runs the selected tests. `runningGates` end first, because tests write files that a gate would check. */
async function ava({ half, omitsSoak = false, patterns, flags }, runningGates) {
  const started = process.hrtime.bigint();
  const folder = mkdtempSync(join(tmpdir(), 'rainstorm-test-'));
  const remove = () => rmSync(folder, { recursive: true, force: true });
  process.once('exit', remove);
  try {
    const events = join(folder, 'events.jsonl');
    const program = join(folder, 'rainstorm.cjs');
    // it needs what `setUp` has installed
    const { writeLoadedProgram } = await import('./packaging/test-program.mjs');
    await writeLoadedProgram(program, NODE_MAJOR);
    const groups = half === 'short' ? groupsOf(patterns) : {};
    const sources = half === undefined ? {} : await prepareHalf(half, groups, folder);
    const loadedByOthers = Object.values(groups).flat();
    const files = patterns.filter((file) => !loadedByOthers.includes(join(root, file)));
    await Promise.all(runningGates);
    const output = avaOutput();
    const ended = await run('ava', avaArguments(files, flags), {
      cwd: root,
      env: withPython(join(folder, 'python'), {
        ...SELDOM,
        // Most tests wait for the result of each change. Those of freshness and of earlier releases remove this.
        RAINSTORM_FRESHNESS: process.env.RAINSTORM_FRESHNESS ?? '0',
        RAINSTORM_TEST_EVENTS: events,
        RAINSTORM_TEST_FEW_SEEDS: omitsSoak ? '1' : '0',
        RAINSTORM_TEST_PROGRAM: program,
        ...sources,
        // Each test file is a process that reads the same modules.
        NODE_COMPILE_CACHE: join(folder, 'compiled'),
        ...(process.stdout.isTTY ? { FORCE_COLOR: '1' } : {}),
      }),
      onText: output.write,
    });
    output.end();
    const tally = readTally(events, ended, half === undefined ? [] : patterns);
    total.passed += tally.passed;
    total.failures.push(...tally.failures);
    total.skips.push(...tally.skips);
    for (const { file, seconds, processorSeconds } of tally.slowest) {
      const busy = processorSeconds.toFixed(1).padStart(6);
      console.log(`${seconds.toFixed(1).padStart(7)} s, ${busy} s CPU: ${file}`);
    }
    console.log(`${tally.processorSeconds.toFixed(0).padStart(5)} s CPU in total`);
    show(`tests (${tally.summary})`, tally.failed === 0, seconds(started));
    await reportLeftovers('tests', ended.session);
  } finally {
    remove();
  }
}

/** Writes what lib/source-hooks.mjs reads into `folder`, and returns the variables that name it. */
async function prepareHalf(half, groups, folder) {
  const env = {
    RAINSTORM_TEST_HALF: half,
    RAINSTORM_TEST_SOURCES: join(folder, 'sources.cjs'),
    RAINSTORM_TEST_GROUPS: join(folder, 'groups.json'),
  };
  const { writeSources } = await import('./packaging/test-sources.mjs');
  await writeSources(env.RAINSTORM_TEST_SOURCES, NODE_MAJOR);
  writeFileSync(env.RAINSTORM_TEST_GROUPS, JSON.stringify(groups));
  return env;
}

/** Prints ava's output, in whole lines because they are rewritten. */
function avaOutput() {
  let rest = '';
  return {
    write(text) {
      const all = rest + text;
      const end = all.lastIndexOf('\n') + 1;
      process.stdout.write(withOwnFiles(all.slice(0, end)).replace(AVA_NOTICES, ''));
      rest = all.slice(end);
    },
    end: () => process.stdout.write(rest),
  };
}

/** The environment with the Python of the tests, which is made in `folder`. */
function withPython(folder, extra) {
  const env = environment(extra);
  const [bin, ...rest] = env.PATH.split(delimiter); // bin has the Node of the tests, /usr/bin perhaps an older one
  return { ...env, PATH: [bin, makePython(folder, env), ...rest].join(delimiter) };
}

function avaArguments(patterns, flags) {
  const concurrency = Math.min(availableParallelism() + 2, CONCURRENCY_MAX);
  return [
    '--config=scripts/lib/ava-config.mjs',
    `--concurrency=${concurrency}`,
    ...flags,
    ...patterns,
  ];
}

async function reportLeftovers(name, session) {
  const left = await leftovers(session);
  for (const { pid, command } of left) console.log(`  still running: ${pid} ${command}`);
  if (left.length > 0) report(`${name} left processes running`, false, '');
}

function report(name, ok, time) {
  if (ok) total.passed += 1;
  else total.failures.push(name);
  show(name, ok, time);
}

function show(name, ok, time) {
  console.log(`${ok ? 'ok    ' : 'FAILED'} ${name}${time === '' ? '' : ` (${time} s)`}`);
}

function seconds(started) {
  return (Number(process.hrtime.bigint() - started) / 1e9).toFixed(1);
}
