/** Queries in a cgroup whose parent has 512 MiB. */
import { spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { appendFileSync, mkdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ExecutionContext } from 'ava';
import {
  memoryGroup,
  raiseMemoryLimit,
  takeMemoryTurn,
  whyNoMemoryGroup,
} from '../helpers/memory-group.ts';
import { oneLine } from '../helpers/one-line.ts';
import { until } from '../helpers/poll.ts';
import { rainstormCommand } from '../helpers/processes.ts';
import { testUnless } from '../helpers/skip.ts';
import { scratch } from '../operator/support.ts';

const noMemoryGroup = await whyNoMemoryGroup();
/** Of 430 bytes each. */
const PROFILES = 750_000;
const CLICK_EVERY = 1000;
const SIX_TASKS = `stages: [{ name: regrouped, type: aggregate, run: regrouped.sql, tasks: 6, tasksMax: 6 }]
sink: { file: regrouped.jsonl, format: value }
`;

function profileOf(k: number): string {
  return `x${createHash('shake128', { outputLength: 300 }).update(String(k)).digest('base64')}`;
}

/** Whether a process that the kernel would kill before its node has loaded much data. */
function hasLoadedQuery(group: string): boolean {
  const pids = readFileSync(join(group, 'cgroup.procs'), 'utf8').split('\n').filter(Boolean);
  const scoreOf = (pid: string): number => Number(readFileSync(`/proc/${pid}/oom_score_adj`));
  return pids.some((pid) => {
    try {
      const status = readFileSync(`/proc/${pid}/status`, 'utf8');
      const kibibytes = Number(/^RssAnon:\s+(\d+)/m.exec(status)?.[1]);
      return scoreOf(pid) > scoreOf('self') && kibibytes > 100 * 1024;
    } catch (error) {
      if (['ENOENT', 'ESRCH'].includes(error.code)) return false; // it has just ended
      throw error;
    }
  });
}

testUnless(
  noMemoryGroup,
  'a large join spills, exchanges give way to one task, and a step that cannot spill is refused',
  async (t: ExecutionContext) => {
    t.timeout(900_000);
    await takeMemoryTurn(t);
    const cwd = scratch(t);
    const parent = memoryGroup(t, 512 * 2 ** 20);
    const group = join(parent, 'node');
    mkdirSync(group);
    t.teardown(() => rmdirSync(group));
    const run = async (
      name: string,
      query: string,
      job = [`${name}.sql`, '-o', `${name}.jsonl`],
    ) => {
      writeFileSync(join(cwd, `${name}.sql`), query);
      const enter = ['-c', 'echo $$ > "$0/cgroup.procs" && exec "$@"', group];
      const command = [...rainstormCommand(), 'run', ...job];
      const child = spawn('sh', [...enter, ...command], {
        cwd,
        stdio: ['ignore', 'ignore', 'pipe'],
      });
      let stderr = '';
      child.stderr.on('data', (chunk) => {
        stderr += chunk;
      });
      const [status] = await once(child, 'close');
      return { status, stderr };
    };
    const clicks = Array.from({ length: PROFILES / CLICK_EVERY }, (_, i) => i * CLICK_EVERY);
    const lineOf = (k: number): string => `${JSON.stringify({ k, profile: profileOf(k) })}\n`;
    writeFileSync(join(cwd, 'clicks.jsonl'), clicks.map((k) => `{"k":${k}}\n`).join(''));
    for (const first of clicks) {
      const lines = Array.from({ length: CLICK_EVERY }, (_, i) => lineOf(first + i));
      appendFileSync(join(cwd, 'profiles.jsonl'), lines.join(''));
    }

    const joined = await run(
      'joined',
      "SELECT k, profile FROM 'clicks.jsonl' JOIN 'profiles.jsonl' USING (k)",
    );
    t.is(joined.status, 0, joined.stderr);
    t.notRegex(joined.stderr, /operator restart/);
    const results = readFileSync(join(cwd, 'joined.jsonl'), 'utf8').split(/(?<=\n)/);
    t.deepEqual(results.sort(), clicks.map(lineOf).sort());

    writeFileSync(join(cwd, 'regrouped.yaml'), SIX_TASKS);
    const counts = "SELECT k % 7000, count(*) AS n FROM 'clicks.jsonl' GROUP BY 1";
    const regrouped = await run(
      'regrouped',
      `SELECT n, count(*) AS m FROM (${counts}) GROUP BY n ORDER BY n`,
      ['regrouped.yaml'],
    );
    t.is(regrouped.status, 0, regrouped.stderr);
    t.regex(
      oneLine(regrouped.stderr),
      /runs as one task, because its 14 processes would need about 2\.2 GiB of memory, and the node has 512\.0 MiB/,
    );
    t.is(readFileSync(join(cwd, 'regrouped.jsonl'), 'utf8'), '{"n":107,"m":6}\n{"n":108,"m":1}\n');

    // This query uses all that its node can spare, so the kernel may kill it before it is refused. The limit is
    // therefore raised once the query has got its share, and has begun to fill it.
    const refusing = run(
      'refused',
      "SELECT length(string_agg(profile, '')) AS n FROM 'profiles.jsonl'",
    );
    await until(() => hasLoadedQuery(group), { what: 'a query with a raised kill score' });
    raiseMemoryLimit(parent, 2 ** 30);
    const refused = await refusing;
    t.is(refused.status, 1, refused.stderr);
    t.regex(oneLine(refused.stderr), /needs a node with more than 640 MiB. This one has 512 MiB/);
  },
);
