/** The webhook sink in `npm run soak -- connectors http`, with a receiver that drops repeated keys. */
import { sleep, systemClock } from '../../../src/core/index.ts';
import type { OpenTarget } from '../soak/target.ts';
import { Receiver } from './receiver.ts';

const DOWN_MS = 1000;

export const openTarget: OpenTarget = async () => {
  const receiver = await new Receiver().start();
  return {
    env: {},
    create: async (name) => receiver.url(`/${name}?batch=200&idempotent=true`),
    read: async (name) => receiver.lines(`/${name}`).map((line) => JSON.parse(line).id),
    async restartServer() {
      await receiver.stop();
      await sleep(systemClock, DOWN_MS);
      await receiver.start();
    },
    close: () => receiver.stop(),
  };
};
