import test, { type ExecutionContext } from 'ava';
import { z } from 'zod';
import { seededRandom, silentLog } from '../../../src/core/index.ts';
import type { MemberEvent, MembershipListener, MemberView } from '../../../src/membership/index.ts';
import { ClusterControl } from '../../../src/node/cluster/cluster-control.ts';
import { nodeDisk } from '../../../src/storage/index.ts';
import {
  type Connection,
  dispatch,
  type Identity,
  InProcessHub,
  InProcessTransport,
  RpcServer,
  unary,
} from '../../../src/transport/index.ts';
import { until } from '../../helpers/poll.ts';
import { tmpDir } from '../../helpers/tmp-dir.ts';
import { ManualClock } from '../../transport/helpers/manual-clock.ts';

const SELF = { address: 'h1:1', id: 'h1:1#a', boot: 'a' } as const;
const OTHER = { address: 'h2:1', id: 'h2:1#b', boot: 'b' } as const;

/** Says what it is told to, when it is told to. */
class ScriptedMembership {
  readonly #listeners = new Set<MembershipListener>();
  #others: readonly MemberView[] = [];

  members(): MemberView[] {
    const self = { ...SELF, load: null, incarnation: 1, isSelf: true, status: 'alive' } as const;
    return [self, ...this.#others];
  }

  remember(): void {}

  expect(): void {}

  subscribe(listener: MembershipListener): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  emit(status: MemberView['status'], event: MemberEvent): void {
    const figures = { load: null, incarnation: 1, isSelf: false };
    this.#others = [{ ...OTHER, ...figures, status } as MemberView];
    for (const listener of this.#listeners) listener(event);
  }
}

/** The control of a node beside another one, and what membership tells it. */
async function opened(
  t: ExecutionContext,
  membership: ScriptedMembership,
  first: boolean,
): Promise<{ control: ClusterControl; clock: ManualClock }> {
  const clock = new ManualClock();
  const hub = new InProcessHub();
  const transportOf = (node: string): InProcessTransport => {
    const identity: Identity = { node, role: 'node', term: () => 0 };
    return new InProcessTransport({ hub, identity, clock });
  };
  const reply = { voter: 'v2', node: OTHER.id, cores: 1, store: 'b'.repeat(32) };
  const params = z.strictObject({ cluster: z.string() });
  const methods = {
    'cluster.introduce': unary(params, async ({ cluster }) => ({ ...reply, cluster })),
  };
  const listener = await transportOf(OTHER.id).listen(OTHER.address, (connection) =>
    dispatch(connection, [new RpcServer(connection, methods, silentLog)]),
  );
  const control = await ClusterControl.open({
    disk: nodeDisk,
    dir: tmpDir(t),
    sync: 'os',
    address: 'h1:1',
    nodeId: 'h1:1#a',
    cores: 1,
    store: 'a'.repeat(32),
    first,
    voters: 1,
    deadAfterMs: 0,
    transport: transportOf('h1:1#a'),
    membership,
    clock,
    random: seededRandom(1),
    log: silentLog,
  });
  t.teardown(async () => {
    await control.close();
    await listener.close();
  });
  return { control, clock };
}

/** One that leads alone; time stands still after. */
async function leading(
  t: ExecutionContext,
  membership: ScriptedMembership,
): Promise<ClusterControl> {
  const { control, clock } = await opened(t, membership, true);
  const leads = (): boolean => {
    clock.advance(10); // no faster than the disk: a vote that takes longer than an election is none
    return control.row().role === 'leader';
  };
  await until(leads, { what: 'it to lead' });
  return control;
}

test('who comes and who dies is decided when membership tells it, without a time that passes', async (t) => {
  const membership = new ScriptedMembership();
  const control = await leading(t, membership);
  const node = { address: OTHER.address, boot: OTHER.boot, incarnation: 1 };
  membership.emit('alive', { kind: 'joined', node });
  await until(() => control.state.nodes.has(OTHER.id), { what: 'the node to be admitted' });
  membership.emit('dead', { kind: 'dead', node, cause: 'unanswered' });
  await until(() => !control.state.nodes.has(OTHER.id), { what: 'the node to be removed' });
  t.false(control.state.nodes.has(OTHER.id));
});

/** Asks the node to introduce itself to the leader of `cluster`. */
async function introduced(control: ClusterControl, cluster: string): Promise<unknown> {
  const method = control.handler.methods?.({} as Connection)['cluster.introduce'];
  if (method?.kind !== 'unary') throw new Error('it answers once');
  return method.run({ cluster }, new AbortController().signal, []);
}

test('a node that begins a cluster belongs to no other one that asks in that moment', async (t) => {
  const { control, clock } = await opened(t, new ScriptedMembership(), true);
  await t.throwsAsync(introduced(control, 'x:1#x'), { code: 'CONTROL_UNAVAILABLE' });
  const begun = (): boolean => {
    clock.advance(10);
    return control.state.cluster !== null;
  };
  await until(begun, { what: 'its own cluster' });
  t.like(await introduced(control, 'x:1#x'), { cluster: control.state.cluster });
  t.not(control.state.cluster, 'x:1#x');
});

test('a node that two clusters ask belongs to the one that asked first', async (t) => {
  const { control } = await opened(t, new ScriptedMembership(), false);
  const ask = (cluster: string): Promise<unknown> => introduced(control, cluster);
  t.like(await ask('x:1#x'), { node: SELF.id, cluster: 'x:1#x' });
  t.like(await ask('y:1#y'), { node: SELF.id, cluster: 'x:1#x' });
});
