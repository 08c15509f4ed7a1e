/** A real Prometheus on 127.0.0.1. `test/servers/prometheus.sh` installs it. */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import type { ExecutionContext } from 'ava';
import { untilText } from '../helpers/poll.ts';

export const whyNoPrometheus =
  spawnSync('sh', ['-c', 'command -v prometheus && command -v promtool']).status === 0
    ? null
    : 'prometheus is not installed';

export interface Series {
  readonly metric: Readonly<Record<string, string>>;
  readonly value: readonly [seconds: number, value: string];
}

/** Starts it with `prometheus.yml` in `cwd`, until the test ends. Returns a function that runs a query. */
export async function startPrometheus(
  t: ExecutionContext,
  cwd: string,
): Promise<(query: string) => Promise<Series[]>> {
  const args = ['--config.file=prometheus.yml', '--storage.tsdb.path=tsdb'];
  const server = spawn('prometheus', [...args, '--web.listen-address=127.0.0.1:0'], { cwd });
  const exited = once(server, 'exit');
  t.teardown(async () => {
    server.kill('SIGKILL');
    await exited;
  });
  const ready = /^(?=[\s\S]*Server is ready)[\s\S]*"Listening on" address=(\S+)\n/;
  const [, address] = await untilText(server.stderr, ready, { what: 'Prometheus to start' });
  return async (query) => {
    const response = await fetch(
      `http://${address}/api/v1/query?${new URLSearchParams({ query })}`,
    );
    if (!response.ok) throw new Error(`${query}: ${await response.text()}`);
    return ((await response.json()) as { data: { result: Series[] } }).data.result;
  };
}
