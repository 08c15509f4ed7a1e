/** A cluster of one node in this process, and the commands that use it. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ExecutionContext } from 'ava';
import { silentLog } from '../../src/core/index.ts';
import { ClusterNode } from '../../src/node/index.ts';
import { until } from '../helpers/poll.ts';
import { steadyClock } from '../helpers/steady-clock.ts';
import { tmpDir } from '../helpers/tmp-dir.ts';
import { command } from './helpers.ts';

const LONG_MS = 90_000;

export class LoneNode {
  readonly cwd: string;
  #node: ClusterNode | null = null;
  #port = 0;

  constructor(t: ExecutionContext) {
    this.cwd = tmpDir(t);
    t.teardown(() => this.#node?.close());
  }

  /** Starts the node, or restarts it at its address. */
  async start(): Promise<void> {
    await this.#node?.close();
    const place = { data: join(this.cwd, 'data'), bind: '127.0.0.1', port: this.#port };
    const alone = { join: [], keyFile: null, voters: 1, dropRate: 0 };
    const services = { clock: steadyClock, console: silentLog };
    this.#node = await ClusterNode.open({ ...place, ...alone, ...services });
    this.#port = Number(this.#node.address.split(':')[1]);
  }

  write(name: string, text: string): void {
    writeFileSync(join(this.cwd, name), text);
  }

  /** The stdout of a command that must exit with `expected`. */
  async ask(line: string, expected = 0): Promise<string> {
    const { code, stdout, stderr } = await this.#command(line);
    if (code !== expected) throw new Error(`${line}: ${stdout}${stderr}`);
    return stdout;
  }

  /** What `rainstorm plan` shows for this cluster. */
  plan(job: string): Promise<string> {
    return this.ask(`plan ${job} --cluster 127.0.0.1:${this.#port}`);
  }

  /** The results in a file of HyDFS, once there are at least `count`. */
  rows<Row>(file: string, count: number): Promise<Row[]> {
    const look = async () => {
      const { stdout } = await this.#command(`fs cat ${file}`);
      const lines = stdout.split('\n').slice(0, -1);
      return lines.length >= count && lines.map((line): Row => JSON.parse(line));
    };
    return until(look, { what: `${count} rows in ${file}`, deadlineMs: LONG_MS });
  }

  #command(line: string): ReturnType<typeof command> {
    const env = { RAINSTORM_CLUSTER: `127.0.0.1:${this.#port}` };
    return command(this.cwd, line.split(' '), { env });
  }
}
