/**
 * The compiled code that travels with the text of the program: what V8 has compiled for jobs that have run and a
 * node that has started (`warm.cjs`).
 */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text as textOf } from 'node:stream/consumers';
import { Complaint, root } from '../lib/setup.mjs';
import { installedSqlLibrary } from './sql-library.mjs';

/** Generous: other work may have the machine, and an emulator is slow. */
const WARM_MS = 120_000;
const LAUNCHER = join(root, 'scripts', 'packaging', 'launcher.cjs');
const WARM = join(root, 'scripts', 'packaging', 'warm.cjs');
/** The simplest Python job, one in several parts with CSV, event time and state, and a query. */
export const COMMON_RUNS = [
  {
    files: { 'stream.py': 'import rainstorm\nrainstorm.lines().run()\n', 'in.txt': 'a\nb\n' },
    words: ['run', 'stream.py', 'in.txt'],
    output: 'a\nb\n',
  },
  {
    files: {
      'stream.py': `import rainstorm
rows = rainstorm.csv().timed('at')
rows.filter(lambda row: row['user'])
rows.aggregate({'n': rainstorm.agg.count()}, key='user', every='1min')
rows.transform(lambda total: total['n'])
rows.run()
`,
      'in.txt': 'user,at\nann,1800000000\nann,1800000001\n',
    },
    words: ['run', 'stream.py', 'in.txt', '--tasks', '2'],
    output: '2\n',
  },
  {
    files: { 'in.csv': 'user,n\nann,1\nann,2\n' },
    words: ['sql', `SELECT sum(n) AS n FROM 'in.csv' GROUP BY "user"`],
    output: '{"n":3}\n',
  },
];

/**
 * Has `node`, a command, perform `runs` and start a node, and writes the compiled code to the file `compiled`.
 * @throws Complaint when it does not run a job, or does not start a node
 */
export async function warmUp(node, text, compiled, { runs = COMMON_RUNS, startsNode = true } = {}) {
  const folder = mkdtempSync(join(tmpdir(), 'rainstorm-warm-'));
  rmSync(compiled, { force: true });
  try {
    for (const run of runs) await runJob(node, text, compiled, folder, run);
    if (startsNode) await startNode(node, text, compiled, folder);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

async function runJob([command, ...node], text, compiled, folder, { files, words, output }) {
  for (const [name, content] of Object.entries(files)) writeFileSync(join(folder, name), content);
  const args = ['--data', join(folder, 'run'), ...words];
  const child = spawn(command, [...node, WARM, text, compiled, ...args], {
    cwd: folder,
    env: { ...process.env, RAINSTORM_DUCKDB: installedSqlLibrary() },
    stdio: ['ignore', 'pipe', 'pipe'],
    timeout: WARM_MS,
  });
  const [results, said, [code]] = await Promise.all([
    textOf(child.stdout),
    textOf(child.stderr),
    once(child, 'close'),
  ]);
  if (code === 0 && results === output) return;
  throw new Complaint(
    `the bundled program failed to run a job (output: ${said.trim()}); the bundle is in dist/main.txt`,
  );
}

/** Has it start a node as well; `folder` is for its data. */
async function startNode([command, ...node], text, compiled, folder) {
  const data = join(folder, 'node');
  const args = ['node', '--bind', '127.0.0.1', '--port', '0', '--voters', '1', '--data', data];
  const child = spawn(command, [...node, WARM, text, compiled, ...args], {
    env: { ...process.env, HOME: folder }, // for the key that it creates
    stdio: ['ignore', 'inherit', 'pipe'],
    timeout: WARM_MS,
  });
  let said = '';
  let hasReported = false;
  child.stderr.setEncoding('utf8').on('data', (words) => {
    said += words;
    // A second signal would end it before it has written anything.
    if (hasReported || !said.includes('reassigned the replicas of ring points')) return;
    hasReported = child.kill('SIGTERM');
  });
  const [code] = await once(child, 'close');
  if (code === 0 && isTaken([command, ...node], text, compiled)) return;
  throw new Complaint(
    `the bundled program failed to start a node, or does not match its compiled code (output: ${said.trim()}); the bundle is in dist/main.txt`,
  );
}

/** Whether V8 takes the compiled code for that of the text. */
function isTaken([command, ...node], text, compiled) {
  const ask = `const { readFileSync: read } = require('node:fs');
    const { compile } = require(${JSON.stringify(LAUNCHER)});
    const [text, compiled] = process.argv.slice(1);
    console.log(compile(read(text, 'latin1'), read(compiled)).cachedDataRejected);`;
  const asked = spawnSync(command, [...node, '-e', ask, text, compiled], { encoding: 'utf8' });
  return asked.stdout === 'false\n';
}
