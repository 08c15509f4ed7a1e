/** Ten clients of one replicated file, two of whose replicas die and whose primary is cut off. */
import type { ExecutionContext } from 'ava';
import { isFault, present, sleep, systemClock } from '../../src/core/index.ts';
import { until } from '../helpers/poll.ts';
import { scaled } from '../helpers/soak.ts';
import { type Cluster, type ClusterProcess, LONG_MS } from './cluster.ts';
import { addressesOf, at, FileClient, problemsOf, replicated, textOf } from './file-clients.ts';
import { type Network, networkMissing } from './network.ts';

const NAME = 'shared.txt';
const CLIENTS = 10;
/** Of each client, between two faults. */
const APPENDS = scaled(10, 20);
/** Longer than it takes to notice that a node is gone, and to give its points to others. */
const CUT_MS = 8_000;

interface Cut {
  readonly how: string;
  begin(node: ClusterProcess): void;
  end(node: ClusterProcess): void;
}

/** Cuts a node off: in a network of namespaces, or by stopping its process where there is none. */
function cutIn(network: Network | null): Cut {
  if (network === null) {
    return {
      how: `stopped, for ${networkMissing()}`,
      begin: (node) => node.signal('SIGSTOP'),
      end: (node) => node.signal('SIGCONT'),
    };
  }
  return {
    how: 'cut off',
    begin: (node) => network.isolate(placeIn(network, node)),
    end: () => network.heal(),
  };
}

function placeIn(network: Network, node: ClusterProcess): number {
  for (let place = 1; place <= network.places; place++) {
    if (node.address.startsWith(`${network.addressOf(place)}:`)) return place;
  }
  throw new Error(`${node.address} is not in the network`);
}

/**
 * Lives through all of it with the nodes of `cluster`, all five or more of which live; `voters` are to vote when
 * one has come for the two that died.
 */
export async function clientsLoseNothing(
  t: ExecutionContext,
  { cluster, network }: { readonly cluster: Cluster; readonly network: Network | null },
  voters: number,
): Promise<void> {
  const cut = cutIn(network);
  const addresses = (): string[] => addressesOf(cluster.living);
  const nodeAt = (address: string): ClusterProcess =>
    present(
      cluster.living.find((node) => node.address === address),
      `${address} runs`,
    );
  await at(cluster.nodes[0], (service) => service.create(NAME)).catch((error: unknown) => {
    // a creation that was tried again may be answered with its own first try
    if (!isFault(error, 'FILE_EXISTS')) throw error;
  });
  const before = await replicated(cluster.nodes[0], NAME, addresses());
  const doomed = before.replicas.slice(0, 2).map(({ address }) => nodeAt(address));
  const safe = cluster.nodes.filter((node) => !doomed.includes(node));
  const clients = Array.from(
    { length: CLIENTS },
    (_, i) => new FileClient(NAME, safe[i % safe.length], `client-${i}`),
  );
  const done = (): number => clients.reduce((sum, each) => sum + each.acknowledged.length, 0);
  const goOn = (more: number): Promise<unknown> => {
    const from = clients.map(({ acknowledged }) => acknowledged.length);
    const went = (client: FileClient, i: number): boolean => {
      if (client.failure !== null) throw client.failure;
      return client.acknowledged.length >= from[i] + more;
    };
    const what = `${more} appends of every client`;
    return until(() => clients.every(went), { what, deadlineMs: LONG_MS });
  };
  await goOn(APPENDS);
  await Promise.all(doomed.map((node) => node.kill()));
  await goOn(APPENDS);
  await replicated(safe[0], NAME, addresses());

  const [joined] = await cluster.grow(1);
  await goOn(APPENDS);
  // With the two dead among the voters, a third that is lost ends all decisions.
  await cluster.voters(voters);
  const { replicas } = await replicated(safe[0], NAME, addresses());
  const primary = nodeAt(replicas[0].address);
  cut.begin(primary);
  const others = clients.filter((_, i) => safe[i % safe.length] !== primary);
  const reached = others.map(({ acknowledged }) => acknowledged.length);
  await until(() => others.every((each, i) => each.acknowledged.length > reached[i] + 5), {
    what: 'the others to go on without the primary',
    deadlineMs: LONG_MS,
  });
  for (const client of others) client.isSlow = true;
  await sleep(systemClock, CUT_MS);
  for (const client of others) client.isSlow = false;
  cut.end(primary);
  await goOn(APPENDS);
  await Promise.all(clients.map((client) => client.stop()));

  // The one that was cut off gets its points back, from others.
  await cluster.whole();
  const converged = await replicated(joined, NAME, addresses());
  const merged = await at(joined, (service) => service.copies.merge(NAME));
  t.deepEqual([merged.replicas, merged.repaired], [2, []]);
  const texts = await Promise.all(
    converged.replicas.map(({ address }) =>
      at(safe[0], (service) => textOf(service.copies.readFrom(address, NAME))),
    ),
  );
  for (const text of texts) t.true(text === texts[0], 'the replicas are equal');
  for (const client of clients) {
    t.deepEqual(client.complaints, []);
    t.deepEqual(problemsOf(client, texts[0], client.acknowledged.length), []);
    t.true(client.looks > 0, 'every client has read what it wrote');
  }
  const lines = texts[0].split('\n').length - 1;
  const unknown = clients.reduce((sum, each) => sum + each.unknown.length, 0);
  t.true(lines >= done() && lines <= done() + unknown, 'nothing is there that nobody wrote');
  t.log(`${done()} appends acknowledged, ${unknown} unknown; the primary was ${cut.how}`);
}
