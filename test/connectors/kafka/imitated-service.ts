/** A proxy that stands for a hosted service, with the shared broker behind it. */
import { Writer } from '@platformatic/kafka';
import type { ExecutionContext } from 'ava';
import { type Handler, startProxy } from './proxy.ts';
import type { Kafka } from './shared-broker.ts';

export const KEY = {
  produce: 0,
  fetch: 1,
  metadata: 3,
  coordinator: 10,
  saslHandshake: 17,
  versions: 18,
  createTopics: 19,
  initProducerId: 22,
  saslAuthenticate: 36,
};

/**
 * The URL prefix of a proxy that advertises itself as the broker.
 * @param newest by request, the newest version that it offers; it closes the connection on a later one
 */
export async function serviceFor(
  t: ExecutionContext,
  { broker }: Kafka,
  newest: ReadonlyMap<number, number>,
  handle: Handler = (_, forward) => forward(),
): Promise<string> {
  const addressOf = (port: number): Buffer =>
    Writer.create().append(Buffer.from('127.0.0.1')).appendInt32(port).buffer;
  const proxy = await startProxy(broker.port, async (request, forward) => {
    const { key, version } = request;
    if (version > (newest.get(key) ?? version)) throw new Error('unsupported version');
    const response = await handle(request, forward);
    if (key === KEY.versions) {
      for (let at = 6; at < 6 + 6 * response.readInt32BE(2); at += 6) {
        const most = response.readInt16BE(at + 4);
        response.writeInt16BE(Math.min(most, newest.get(response.readInt16BE(at)) ?? most), at + 4);
      }
    } else if (key === KEY.metadata || key === KEY.coordinator) {
      const at = response.indexOf(addressOf(broker.port));
      if (at >= 0) addressOf(proxy.port).copy(response, at);
    }
    return response;
  });
  t.teardown(() => proxy.close());
  return `kafka://127.0.0.1:${proxy.port}`;
}
