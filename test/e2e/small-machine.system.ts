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

function profileOf(k: number): string {
  return `x${createHash('shake128', { outputLength: 300 }).update(String(k)).digest('base64')}`;
}

/** The adjustments with which the kernel chooses among the processes of a group. */
function killScoresIn(group: string): Set<number> {
  const pids = readFileSync(join(group, 'cgroup.procs'), 'utf8').split('\n').filter(Boolean);
  const scores = pids.flatMap((pid) => {
    try {
      return [Number(readFileSync(`/proc/${pid}/oom_score_adj`, 'utf8'))];
    } catch (error) {
      if (['ENOENT', 'ESRCH'].includes(error.code)) return []; // it has just ended
      throw error;
    }
  });
  return new Set(scores);
}

testUnless(
  noMemoryGroup,
  'a large join spills, and a step that cannot is refused',
  async (t: ExecutionContext) => {
    t.timeout(900_000);
    await takeMemoryTurn(t);
    const cwd = scratch(t);
    const parent = memoryGroup(t, 512 * 2 ** 20);
    const group = join(parent, 'node');
    mkdirSync(group);
    t.teardown(() => rmdirSync(group));
    const run = async (name: string, query: string) => {
      writeFileSync(join(cwd, `${name}.sql`), query);
      const enter = ['-c', 'echo $$ > "$0/cgroup.procs" && exec "$@"', group];
      const command = [...rainstormCommand(), 'run', `${name}.sql`, '-o', `${name}.jsonl`];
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

    // This query uses all that its node can spare, so the kernel may kill it before it is refused. The limit is
    // therefore raised once the query has got its share, which is when it gets a score of its own.
    const refusing = run(
      'refused',
      "SELECT length(string_agg(profile, '')) AS n FROM 'profiles.jsonl'",
    );
    await until(() => killScoresIn(group).size === 2, {
      what: 'a score by which the kernel would kill the query before its node',
    });
    raiseMemoryLimit(parent, 2 ** 30);
    const refused = await refusing;
    t.is(refused.status, 1, refused.stderr);
    t.regex(oneLine(refused.stderr), /needs a node with more than 640 MiB. This one has 512 MiB/);
  },
);
