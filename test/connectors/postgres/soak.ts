/** The PostgreSQL sink in `npm run soak -- connectors postgres`. */
import type { OpenTarget } from '../soak/target.ts';
import { PASSWORD, PostgresServer } from './server.ts';

export const openTarget: OpenTarget = async () => {
  const server = new PostgresServer();
  await server.start();
  return {
    env: { PGPASSWORD: PASSWORD },
    create: async (name) => server.url(name),
    read: async (name) => (await server.sql(`SELECT id FROM ${name}`)).map(Number),
    async restartServer() {
      await server.stop();
      await server.start();
    },
    close: () => server.remove(),
  };
};
