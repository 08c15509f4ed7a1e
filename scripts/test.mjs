/**
 * `npm test`: sets up, then every gate in order, then one line `N passed, N failed, N skipped`.
 *
 * `npm test -- <patterns>` runs only the ava files whose path holds one of the patterns (or matches
 * it as a glob); arguments that begin with `-` (as `--name=value`) go to ava.
 *
 * 1. The numbers are ava's tests plus the gates. Ava's own events are counted, not its output; when
 *    they end before ava said `end`, ava itself counts as failed, and so does a run of no tests.
 * 2. A process that a gate leaves running counts as a failure and is killed.
 * 3. Ctrl-C ends everything that was started.
 * 4. The ten test files that took longest are listed before the numbers, and what all took of the processors.
 * 5. A run of all tests reads `src` as one script, which starts sooner, and whose lines a stack trace
 *    then has, and test files of a folder share processes (lib/test-groups.mjs) and may keep their files in
 *    memory (lib/memory-folder.mjs); a run of some does none of this.
 * 6. Skipped tests are listed with their reasons. With RAINSTORM_TEST_NO_SKIPS=1, which .ci/run sets,
 *    each of them counts as failed.
 * 7. A run of all tests leaves out the long series (lib/test-series.mjs); `--series` runs only those.
 */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { availableParallelism, tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { readTally, verdictOf } from './lib/ava-tally.mjs';
import { leftovers, run } from './lib/children.mjs';
import { withOwnFiles } from './lib/grouped-titles.mjs';
import { filesToCheck, pythonChecks } from './lib/python-checks.mjs';
import { environment, root, setUp, withComplaints } from './lib/setup.mjs';
import { selectTests, testFilesUnder } from './lib/test-files.mjs';
import { groupsOf } from './lib/test-groups.mjs';
import { makePython } from './lib/test-python.mjs';
import { SERIES } from './lib/test-series.mjs';
import { installTestServers } from './lib/test-servers.mjs';

/** Test files at a time, of which many wait: two more than processors, up to this. */
const CONCURRENCY_MAX = 4;
const NODE_MAJOR = 24;
/** The compiler and the bundler are written in Go, and live shortly: a quarter of their time was for garbage. */
const SELDOM = { GOGC: '400' };
const AVA_NOTICES =
  /^.*(?:Experiments are enabled\. These are unsupported|Using configuration from ).*\n\n?/gm;

const total = { passed: 0, failures: [], skips: [] };

await withComplaints(async () => {
  await setUp();
  const args = process.argv.slice(2);
  const isSeries = args.join() === '--series';
  const selection = isSeries
    ? { patterns: SERIES, flags: [], narrowed: false }
    : selectTests(join(root, 'test'), args);
  if (!selection.narrowed) await installTestServers();
  if (args.length === 0) {
    await gate('format and lint', 'biome', ['check', '--error-on-warnings', '.']);
    await gate('types', 'tsc', ['-p', '.']);
    await gate('types of the page', 'tsc', ['-p', 'src/page/browser']);
    for (const { name, command, args, env } of pythonChecks(filesToCheck(root))) {
      await gate(name, command, args, env);
    }
  }
  await ava(selection);
  const { lines, code } = verdictOf(total, process.env.RAINSTORM_TEST_NO_SKIPS === '1');
  console.log(lines.join('\n'));
  return code;
});

/** Runs a check whose output matters only when it fails. */
async function gate(name, command, args, env = SELDOM) {
  const started = process.hrtime.bigint();
  const ended = await run(command, args, { cwd: root, env: environment(env) });
  if (ended.code !== 0) process.stdout.write(ended.output);
  report(name, ended.code === 0, seconds(started));
  await reportLeftovers(name, ended.session);
}

async function ava({ patterns, flags, narrowed }) {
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
    const sources = narrowed
      ? {}
      : {
          RAINSTORM_TEST_SOURCES: join(folder, 'sources.cjs'),
          RAINSTORM_TEST_GROUPS: join(folder, 'groups.json'),
        };
    if (!narrowed) {
      const { writeSources } = await import('./packaging/test-sources.mjs');
      await writeSources(sources.RAINSTORM_TEST_SOURCES, NODE_MAJOR);
      const groups = patterns.length === 0 ? groupsOf(join(root, 'test')) : {};
      writeFileSync(sources.RAINSTORM_TEST_GROUPS, JSON.stringify(groups));
    }
    const output = avaOutput();
    const ended = await run('ava', avaArguments(patterns, flags), {
      cwd: root,
      env: withPython(join(folder, 'python'), {
        ...SELDOM,
        RAINSTORM_TEST_EVENTS: events,
        RAINSTORM_TEST_PROGRAM: program,
        ...sources,
        RAINSTORM_TEST_WITHOUT: !narrowed && patterns.length === 0 ? SERIES.join() : '',
        // Each test file is a process that reads the same modules.
        NODE_COMPILE_CACHE: join(folder, 'compiled'),
        ...(process.stdout.isTTY ? { FORCE_COLOR: '1' } : {}),
      }),
      onText: output.write,
    });
    output.end();
    const tally = readTally(events, ended, narrowed ? [] : expectedFiles(patterns));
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

/** The files of the series, or without `patterns` all others. */
function expectedFiles(patterns) {
  if (patterns.length > 0) return patterns;
  return testFilesUnder(join(root, 'test')).filter((file) => !SERIES.includes(file));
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
