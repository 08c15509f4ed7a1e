import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import test from 'ava';
import { silentLog } from '../../../src/core/index.ts';
import { openNodeSockets } from '../../../src/node/cluster/node-sockets.ts';

test('a node that may have any port takes one that is free for datagrams too', async (t) => {
  const other = createSocket('udp4').bind(0, '127.0.0.1');
  await once(other, 'listening');
  t.teardown(() => other.close());
  const taken = `127.0.0.1:${other.address().port}`;
  const open = async (bind: string, ...ports: string[]) => {
    const left = [...ports];
    const listen = async () => ({ address: left.shift() ?? '', close: async () => undefined });
    const options = { transport: { listen }, bind, log: silentLog };
    const { datagrams } = await openNodeSockets(options, () => t.fail());
    await datagrams.close();
    return left.length;
  };
  t.is(await open('127.0.0.1:0', taken, taken, '127.0.0.1:0'), 0);
  await t.throwsAsync(open(taken, taken, '127.0.0.1:0'), { code: 'PORT_IN_USE' });
});
