/** When a command repeats its request to a cluster. */
import test, { type ExecutionContext } from 'ava';
import { readCommandLine } from '../../src/cli/command-line.ts';
import { type AskOptions, ask } from '../../src/cli/commands/reach.ts';
import { processIo } from '../../src/cli/io.ts';
import { fault, silentLog, systemClock } from '../../src/core/index.ts';
import { TcpTransport } from '../../src/transport/index.ts';

/** Asks a node whose first request ends in silence. The result is the number of requests. */
async function askThroughSilence(t: ExecutionContext, options: AskOptions): Promise<number> {
  const identity = { node: 'node#1', role: 'node', term: () => 0 } as const;
  const transport = new TcpTransport({ identity, clock: systemClock, log: silentLog });
  const listener = await transport.listen('127.0.0.1:0', (connection) =>
    connection.serve({ message: () => undefined, closed: () => undefined }),
  );
  t.teardown(() => listener.close());
  const line = readCommandLine(['update', 'shop', '--cluster', listener.address]);
  const clock = { timer: systemClock.timer.bind(systemClock), now: () => 0, wall: () => 0 };
  let requests = 0;
  const request = async (): Promise<number> => {
    requests += 1;
    if (requests === 1) throw fault('PEER_SILENT', { peer: identity.node, seconds: 10 });
    return requests;
  };
  return ask(line, { ...processIo(() => undefined), clock }, request, options);
}

test('a request is repeated if its node falls silent, unless it must not run twice', async (t) => {
  t.is(await askThroughSilence(t, { waits: true }), 2);
  await t.throwsAsync(askThroughSilence(t, { again: 'refused' }), { code: 'PEER_SILENT' });
});
