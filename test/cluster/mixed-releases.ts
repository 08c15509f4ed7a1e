/**
 * The series behind `npm run soak -- versions`: node mixed-releases.ts FIRST SECOND [SCENARIO]
 *
 * With each earlier release as leader, worker, contact node and client, a job must give exact results
 * or be refused before it starts. A refusal by this release must name a version.
 */
import assert from 'node:assert/strict';
import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import process from 'node:process';
import { oneLine } from '../helpers/one-line.ts';
import { until } from '../helpers/poll.ts';

const [first, second, only = ''] = process.argv.slice(2);
const PROGRAMS = {
  first: [first],
  second: [second],
  current: [process.execPath, join(import.meta.dirname, '..', '..', 'src', 'main.ts')],
};
type Release = keyof typeof PROGRAMS;

const LONG_MS = 120_000;
const ROWS = 300;
const COUNT = 'stages: [{ name: c, type: aggregate, run: count_by_key, keyBy: k, tasks: 3 }]';
const STREAM = `import rainstorm
lines = rainstorm.lines()
lines.filter(lambda line: line.startswith('a'))
lines.run()
`;

/** Each job with the test of its results. */
const JOBS = {
  plain: {
    text: 'sources: [{ file: in.csv }]\nstages: [{ name: c, type: transform, run: identity, tasks: 3 }]',
    sink: '',
    isExact: (lines: string[]) => new Set(lines).size === ROWS + 1 && lines.length === ROWS + 1,
  },
  csv: {
    text: `sources: [{ file: in.csv, format: csv }]\n${COUNT}`,
    sink: ', keep: last',
    isExact: (lines: string[]) => lines.join() === 'a: 100,b: 100,c: 100',
  },
  python: {
    text: 'sources: [{ file: in.csv }]\nstages: [{ name: c, type: transform, run: stream.py, tasks: 3 }]',
    sink: ', format: value',
    isExact: (lines: string[]) => lines.length === 100 && lines.every((line) => /a;1/.test(line)),
  },
};
type Job = keyof typeof JOBS;

interface Outcome {
  readonly code: number;
  readonly text: string;
}

class MixedCluster {
  readonly #dir = mkdtempSync(join(tmpdir(), 'rainstorm-releases-'));
  readonly #nodes: ChildProcess[] = [];
  #jobs = 0;

  static address(place: number): string {
    return `127.77.${1 + (process.pid % 250)}.${place + 1}:7070`;
  }

  /** The first of `releases` leads. */
  async open(releases: readonly Release[]): Promise<void> {
    for (const [place, release] of releases.entries()) await this.start(place, release);
    await this.until(0, ['points'], /all .* points have 3/);
    writeFileSync(join(this.#dir, 'in.csv'), `k;v\n${'a;1\nb;1\nc;1\n'.repeat(ROWS / 3)}`);
    writeFileSync(join(this.#dir, 'stream.py'), STREAM);
    assert.equal((await this.ask('current', 0, ['fs', 'create', 'in.csv', 'in.csv'])).code, 0);
  }

  async start(place: number, release: Release): Promise<void> {
    const [program, ...words] = PROGRAMS[release];
    const seeds = this.#nodes.map((_, i) => MixedCluster.address(i));
    const args = [
      'node',
      '--bind',
      MixedCluster.address(place).split(':')[0],
      '--data',
      `n${place}`,
    ];
    if (seeds.length > 0) args.push('--join', seeds.join());
    this.#nodes[place] = spawn(program, [...words, ...args], { cwd: this.#dir, stdio: 'ignore' });
    await this.until(place, ['members'], /alive/);
  }

  async kill(place: number): Promise<void> {
    const node = this.#nodes[place];
    if (node.kill('SIGKILL')) await once(node, 'exit');
  }

  ask(client: Release, place: number, args: readonly string[]): Promise<Outcome> {
    const [program, ...words] = PROGRAMS[client];
    const all = [...words, ...args, '--cluster', MixedCluster.address(place)];
    return new Promise((resolve) => {
      execFile(program, all, { cwd: this.#dir, timeout: LONG_MS }, (error, stdout, stderr) =>
        resolve({
          code: error === null ? 0 : Number(error.code ?? -1),
          text: stdout + oneLine(stderr),
        }),
      );
    });
  }

  async until(place: number, args: readonly string[], wanted: RegExp): Promise<void> {
    const isThere = async (): Promise<boolean> =>
      wanted.test((await this.ask('second', place, args)).text);
    await until(isThere, { what: `${args.join(' ')} to say ${wanted}`, deadlineMs: LONG_MS });
  }

  /** Writes a job file and returns the name of the job. */
  write(job: Job, more = ''): string {
    this.#jobs += 1;
    const name = `${job}${this.#jobs}`;
    const { text, sink } = JOBS[job];
    writeFileSync(
      join(this.#dir, `${name}.yaml`),
      `${text}\nsink: { file: ${name}${sink} }\n${more}`,
    );
    return name;
  }

  async assertExact(job: Job, name: string, place: number): Promise<void> {
    const { text } = await this.ask('current', place, ['fs', 'cat', name]);
    assert.ok(JOBS[job].isExact(text.trimEnd().split('\n')), `${name}: ${text.slice(0, 300)}`);
  }

  async expect(client: Release, place: number, job: Job, wanted: 'exact' | RegExp): Promise<void> {
    const name = this.write(job);
    const { code, text } = await this.ask(client, place, ['run', `${name}.yaml`, '--quiet']);
    console.log(`  ${client} client, node ${place}, ${job}: exit ${code}`);
    if (wanted === 'exact') {
      assert.equal(code, 0, text);
      return this.assertExact(job, name, place);
    }
    assert.notEqual(code, 0, text);
    assert.match(text, wanted);
    assert.doesNotMatch((await this.ask('current', place, ['jobs'])).text, new RegExp(name));
  }

  assertAlive(): void {
    for (const node of this.#nodes) assert.equal(node.exitCode, null, 'a node has crashed');
  }

  async close(): Promise<void> {
    await Promise.all(this.#nodes.map((_, place) => this.kill(place)));
    rmSync(this.#dir, { recursive: true, force: true });
  }
}

const NAMES_FIRST = /:7070 \(0\.1\.0\+7efb75f\)/;
const NAMES_SECOND = /:7070 \(0\.1\.0\+d6f554d\)/;

const SCENARIOS: Readonly<Record<string, (cluster: MixedCluster) => Promise<void>>> = {
  async 'this release leads'(cluster) {
    await cluster.open(['current', 'second', 'first']);
    for (const job of ['plain', 'csv', 'python'] as const) {
      await cluster.expect('current', 0, job, 'exact');
      await cluster.expect('second', 0, job, 'exact');
    }
    await cluster.expect('first', 0, 'plain', 'exact');
    await cluster.expect('first', 2, 'plain', 'exact');
    await cluster.expect('second', 1, 'csv', 'exact');
    await cluster.expect('current', 1, 'csv', NAMES_FIRST);
    await cluster.expect('current', 2, 'csv', NAMES_FIRST);
    const scaled = await cluster.ask('current', 0, ['scale', 'plain1', 'c', '2']);
    assert.match(scaled.text, NAMES_FIRST);
  },

  async 'new commands wait for the last old node'(cluster) {
    await cluster.open(['current', 'current', 'second']);
    const name = cluster.write('python', 'rate: 1');
    assert.equal((await cluster.ask('current', 0, ['run', `${name}.yaml`, '--detach'])).code, 0);
    const commands = [
      ['update', name],
      ['savepoint', name, 'saved'],
    ];
    for (const command of commands) {
      assert.match((await cluster.ask('current', 1, command)).text, NAMES_SECOND);
    }
    await cluster.kill(2);
    await cluster.start(2, 'current');
    await cluster.until(2, ['points'], /all .* points have 3/);
    for (const command of commands) {
      const { code, text } = await cluster.ask('current', 1, command);
      assert.equal(code, 0, text);
    }
  },

  async 'the first release leads'(cluster) {
    await cluster.open(['first', 'current', 'second']);
    for (const place of [0, 1, 2]) await cluster.expect('current', place, 'csv', NAMES_FIRST);
    await cluster.expect('first', 1, 'plain', NAMES_FIRST);
  },

  async 'the second release leads the first'(cluster) {
    await cluster.open(['second', 'current', 'first']);
    for (const place of [0, 1]) await cluster.expect('current', place, 'csv', NAMES_FIRST);
    await cluster.expect('second', 1, 'csv', NAMES_FIRST);
  },

  async 'the second release leads'(cluster) {
    await cluster.open(['second', 'current', 'second']);
    for (const place of [0, 1]) {
      await cluster.expect('current', place, 'csv', 'exact');
      await cluster.expect('current', place, 'python', NAMES_SECOND);
      await cluster.expect('second', place, 'python', 'exact');
    }
  },

  async 'a job survives a rolling upgrade'(cluster) {
    await cluster.open(['second', 'second', 'second']);
    const name = cluster.write('python', 'rate: 8');
    assert.equal((await cluster.ask('second', 0, ['run', `${name}.yaml`, '--detach'])).code, 0);
    for (const place of [2, 0, 1]) {
      await cluster.kill(place);
      await cluster.start(place, 'current');
      await cluster.until(place, ['points'], /all .* points have 3/);
    }
    const { code, text } = await cluster.ask('current', 0, ['attach', name, '--quiet']);
    assert.equal(code, 0, text);
    await cluster.assertExact('python', name, 0);
  },

  async 'an old node takes over a new job'(cluster) {
    await cluster.open(['current', 'second', 'second']);
    const name = cluster.write('python', 'rate: 20');
    const run = ['run', `${name}.yaml`, '--quiet'];
    assert.equal((await cluster.ask('current', 0, [...run, '--detach'])).code, 0);
    await cluster.kill(0);
    const refused = await cluster.ask('current', 1, ['attach', name, '--quiet']);
    assert.match(refused.text, /now leads the cluster, and its release \(0\.1\.0\+d6f554d\)/);
    await cluster.start(0, 'current');
    cluster.assertAlive();
    for (const place of [1, 2]) {
      await cluster.until(0, ['points'], /all .* points have 3/);
      await cluster.kill(place);
      await cluster.start(place, 'current');
    }
    const { code, text } = await cluster.ask('current', 0, run);
    assert.equal(code, 0, text);
    await cluster.assertExact('python', name, 0);
  },
};

for (const [title, scenario] of Object.entries(SCENARIOS)) {
  if (!title.includes(only)) continue;
  console.log(title);
  const cluster = new MixedCluster();
  try {
    await scenario(cluster);
    cluster.assertAlive();
  } catch (error) {
    console.log(error);
    process.exitCode = 1;
  } finally {
    await cluster.close();
  }
}
