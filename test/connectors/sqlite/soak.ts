/** The SQLite sink in `npm run soak -- connectors sqlite`, read back by Python. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { OpenTarget } from '../soak/target.ts';
import { sqlite } from './python-client.ts';

/** There is no server. Instead, another writer locks the database, deletes every row and dies. */
const CRASHING_WRITER = `
import os, sqlite3, sys, time
database = sqlite3.connect(sys.argv[1], timeout=60)
database.execute('DELETE FROM results')
time.sleep(3)
os.kill(os.getpid(), 9)
`;

export const openTarget: OpenTarget = async () => {
  const dir = mkdtempSync(join(tmpdir(), 'rainstorm-sqlite-'));
  const path = (name: string) => join(dir, `${name}.db`);
  return {
    env: {},
    lockedReason: 'database is locked',
    create: async (name) => `sqlite:${path(name)}/results`,
    read: async (name) => (await sqlite(path(name), 'SELECT id FROM results')).map(Number),
    async restartServer(name) {
      const writer = spawn('python3', ['-c', CRASHING_WRITER, path(name)], { stdio: 'inherit' });
      const [code, signal] = await once(writer, 'close');
      if (signal !== 'SIGKILL') throw new Error(`the other writer ended with ${code ?? signal}`);
    },
    close: async () => rmSync(dir, { recursive: true }),
  };
};
