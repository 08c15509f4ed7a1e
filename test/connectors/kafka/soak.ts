/** The Kafka sink in `npm run soak -- connectors kafka`, or `kafka:three-brokers`. */
import type { OpenTarget } from '../soak/target.ts';
import { Brokers } from './brokers.ts';

export const openTarget: OpenTarget = async (variant) => {
  if (variant !== '' && variant !== 'three-brokers') throw new Error(`unknown variant ${variant}`);
  const brokers = await Brokers.start(variant === '' ? 1 : 3);
  const { client } = brokers;
  return {
    env: {},
    async create(name) {
      await client.create(name, 3, {}, brokers.all.length);
      return `${brokers.url(name)}?keyBy=id`;
    },
    read: async (name) =>
      (await client.finalValues(name)).map((value) => JSON.parse(value ?? '').id),
    restartServer: (name) => brokers.crashLeader(name),
    close: () => brokers.close(),
  };
};
