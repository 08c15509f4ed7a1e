/**
 * Runs an installed program against a real Kafka broker. Only there do the bundled library's checksums and
 * codecs run as WebAssembly, so tests of the sources do not cover them.
 */
import { execFile, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { writeJob } from './library-probes.mjs';
import { Complaint, root } from './setup.mjs';

const SERVER = join(root, 'test', 'servers', 'kafka.sh');
const CLIENT = join(root, 'test', 'connectors', 'kafka', 'client.py');
const CODECS = ['gzip', 'snappy', 'lz4', 'zstd'];
const RUN_MS = 120_000;
const run = promisify(execFile);

/** Copies a topic with each codec; an independent client writes the input and reads the output. */
export async function probeKafka(command, { dir, env }) {
  const installed = spawnSync(SERVER, ['check'], { encoding: 'utf8' });
  if (installed.status !== 0) return `skipped (${installed.stderr.trim()})`;
  mkdirSync(dir);
  const port = await freePort();
  const address = `127.0.0.1:${port}`;
  const ask = async (...request) => {
    const asking = run(installed.stdout.trim(), [CLIENT, address], { timeout: RUN_MS });
    asking.child.stdin.end(`${JSON.stringify(request)}\n`);
    const { result, error } = JSON.parse((await asking).stdout);
    if (error !== undefined) throw new Complaint(`the Kafka client failed: ${error}`);
    return result;
  };
  await run(SERVER, ['start', String(port), join(dir, 'broker')]);
  try {
    for (const compression of CODECS) {
      const [from, to] = [`${compression}-in`, `${compression}-out`];
      const values = Array.from({ length: 200 }, (_, i) => `message ${i} in ${compression}`);
      for (const topic of [from, to]) await ask('create', topic, 1);
      const messages = values.map((value) => ({ value }));
      await ask('produce', from, messages, { 'compression.type': compression });
      const source = { url: `kafka://${address}/${from}` };
      const sink = { url: `kafka://${address}/${to}`, compression };
      const file = writeJob(dir, compression, { source, sink });
      await run(command, ['run', file], { cwd: dir, env, timeout: RUN_MS });
      await ask('wait_for_markers', to);
      const copied = (await ask('consume', to, 'read_committed')).map(({ value }) => value);
      if (copied.join() !== values.join()) throw new Complaint(`${to} differs from ${from}`);
    }
  } finally {
    await run(SERVER, ['stop', join(dir, 'broker')]);
  }
  return CODECS.join(', ');
}

/** The first of the broker's four ports, below those of outgoing connections. */
async function freePort() {
  for (let first = 24_000 + (process.pid % 1000) * 4; ; first += 4) {
    const free = await Promise.all([0, 1, 2, 3].map((i) => isFree(first + i)));
    if (free.every(Boolean)) return first;
  }
}

async function isFree(port) {
  const server = createServer().listen(port, '127.0.0.1');
  const listens = await once(server, 'listening').then(Boolean, () => false);
  if (listens) await once(server.close(), 'close');
  return listens;
}
