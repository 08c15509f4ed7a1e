/**
 * `down`: stops the nodes of hosts, and removes what `up` made if asked to.
 *
 * It logs in to all hosts before it signals a node, and signals all nodes before it waits for one.
 * Otherwise the last nodes would have time to replace the first, and the cluster would shrink.
 */
import { type Fault, fault, isFault } from '../core/index.ts';
import type { Host } from './host.ts';
import { inParallel } from './in-parallel.ts';
import { readNodeProcess } from './node-process.ts';
import type { Progress } from './progress.ts';
import { RemoteHost } from './remote-host.ts';
import type { RemoteFacts } from './remote-script.ts';
import type { SessionOptions } from './ssh-session.ts';
import { signalNode, untilStopped } from './stop-node.ts';

const HOSTS_AT_ONCE = 10;
const CLEAN_MS = 120_000;

export interface DownRequest {
  readonly hosts: readonly Host[];
  /** remove what `up` made, the data of the node included */
  readonly clean: boolean;
  readonly session: SessionOptions;
  readonly onProgress: (progress: Progress) => void;
}

export interface DownRow {
  readonly host: string;
  readonly action: string;
  readonly ms: number;
  readonly failure: Fault | null;
}

/** One host on its way. It has a row once it is done, or has failed. */
interface DownWork {
  readonly far: RemoteHost;
  facts: RemoteFacts;
  row: DownRow | null;
}

/**
 * Ends the nodes of all hosts; a host that fails is a row with its reason.
 * @throws PROVISION_INTERRUPTED
 */
export async function takeDown(request: DownRequest): Promise<DownRow[]> {
  const { hosts, clean, session, onProgress } = request;
  const startedAt = session.clock.now();
  const works = hosts.map(
    (host): DownWork => ({ far: new RemoteHost(host, session), facts: new Map(), row: null }),
  );
  const finish = (work: DownWork, action: string, failure: Fault | null): void => {
    const host = work.far.host.name;
    onProgress({ host, step: failure?.message ?? action, failure, final: true });
    work.row = { host, action, ms: Math.round(session.clock.now() - startedAt), failure };
  };
  const onEachHost = (step: (work: DownWork) => Promise<void>): Promise<unknown> =>
    inParallel(works, HOSTS_AT_ONCE, async (work) => {
      try {
        if (work.row === null) await step(work);
      } catch (error) {
        if (!isFault(error)) throw error;
        finish(work, 'failed', error);
      }
    });
  try {
    await onEachHost(async (work) => {
      onProgress({ host: work.far.host.name, step: 'connecting' });
      work.facts = await work.far.task('state');
      const isInstalled = work.facts.get('ours') === 'yes' || Boolean(work.facts.get('unit'));
      if (!isInstalled) finish(work, 'nothing there', null);
    });
    await onEachHost(async ({ far, facts }) => {
      onProgress({ host: far.host.name, step: 'stopping' });
      await signalNode(far, readNodeProcess(facts));
    });
    await onEachHost(async (work) => finish(work, await completeStop(work, clean), null));
  } finally {
    for (const { far } of works) far.close();
  }
  if (!session.signal.aborted) return works.flatMap(({ row }) => row ?? []);
  throw fault('PROVISION_INTERRUPTED', { host: hosts.map(({ name }) => name).join(', ') });
}

/** Resolves with the action for the host's row. */
async function completeStop({ far, facts }: DownWork, clean: boolean): Promise<string> {
  await untilStopped(far);
  if (facts.get('unit')) await far.task(clean ? 'remove_unit' : 'disable_unit', [], CLEAN_MS);
  const ended = facts.get('node') === 'running' ? 'stopped' : 'was not running';
  if (!clean) return ended;
  if (facts.get('ours') !== 'yes') return `${ended}, removed`; // a wiped host had only its unit
  const left = (await far.task('clean', [], CLEAN_MS)).get('left') ?? '';
  return left === '' ? `${ended}, removed` : `${ended}, removed all but ${left.trim()}`;
}
