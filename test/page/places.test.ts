/** Whom the page asks. */
import { join } from 'node:path';
import test from 'ava';
import { fault, silentLog, systemClock } from '../../src/core/index.ts';
import { ClusterNode, Node } from '../../src/node/index.ts';
import { ClusterPlace, DataPlace } from '../../src/page/index.ts';
import { tmpDir } from '../helpers/tmp-dir.ts';

test('a node that does not answer in time gives way to the next one', async (t) => {
  const open = async (name: string, seeds: string[]): Promise<ClusterNode> => {
    const node = await ClusterNode.open({
      ...{ data: join(tmpDir(t), name), bind: '127.0.0.1', port: 0, join: seeds, keyFile: null },
      ...{ voters: 1, dropRate: 0, console: silentLog },
    });
    t.teardown(() => node.close());
    return node;
  };
  const first = await open('a', []);
  const addresses = [first.address, (await open('b', [first.address])).address];
  const place = new ClusterPlace({ addresses, keyFile: null });
  t.teardown(() => place.close());
  const asked: string[] = [];
  const answer = await place.ask(async ({ name }) => {
    asked.push(name);
    if (asked.length === 1) throw fault('PEER_UNREACHABLE', { address: name, reason: 'too late' });
    return name;
  });
  t.deepEqual(asked, addresses);
  t.is(answer, addresses[1]);
});

test('the end of a run changes the revision of its directory, whichever request notices it', async (t) => {
  const data = join(tmpDir(t), 'data');
  const run = async (): Promise<void> => (await Node.open({ data })).close();
  const place = new DataPlace(data, true, systemClock);
  t.teardown(() => place.close());
  const look = () => place.ask(({ service }) => service.jobs());
  await run();
  const before = await place.revision();
  await look();
  t.not(before, null);
  t.is(await place.revision(), before, 'looking changes nothing');
  await run();
  await look();
  t.not(await place.revision(), before);
});
