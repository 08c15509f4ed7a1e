/** Stops a host's node so that it keeps its vote and its replicas. */
import { fault, sleep } from '../core/index.ts';
import { checkNotSupervised, type NodeProcess, stopSignalOf } from './node-process.ts';
import type { RemoteHost } from './remote-host.ts';
import type { RemoteFacts } from './remote-script.ts';

const POLL_MS = 200;
/** Handing over takes seconds. */
const STOP_MS = 30_000;

/**
 * Signals the node. Without one, it stops a service that is waiting to restart.
 * @throws NODE_SUPERVISED
 */
export async function signalNode(far: RemoteHost, node: NodeProcess | null): Promise<void> {
  if (node !== null) checkNotSupervised(far.host.name, node);
  await far.task('stop', [stopSignalOf(node?.staysMember ?? false)]);
}

/**
 * Waits until a signalled node has exited. One that takes too long is killed, which loses nothing.
 * @throws NODE_STILL_RUNS
 */
export async function untilStopped(far: RemoteHost): Promise<void> {
  if ((await stateAfterWait(far)).get('node') !== 'running') return;
  await far.task('stop', ['KILL']);
  const facts = await stateAfterWait(far);
  if (facts.get('node') !== 'running') return;
  throw fault('NODE_STILL_RUNS', {
    host: far.host.name,
    pid: facts.get('pid') ?? '?',
    seconds: (2 * STOP_MS) / 1000,
    dir: facts.get('dir') ?? far.host.dir,
  });
}

async function stateAfterWait(far: RemoteHost): Promise<RemoteFacts> {
  const { clock, signal } = far;
  const deadline = clock.now() + STOP_MS;
  for (;;) {
    const facts = await far.task('state');
    if (facts.get('node') !== 'running' || clock.now() >= deadline) return facts;
    await sleep(clock, POLL_MS, signal);
  }
}
