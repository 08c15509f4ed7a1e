import { createServer } from 'node:net';

/** Below the ports that the kernel hands out. */
const PORT_MIN = 20_000;
/** Each process begins in a block of its own. */
const BLOCK = 9;

function isFree(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer().on('error', () => resolve(false));
    server.listen(port, '127.0.0.1', () => server.close(() => resolve(true)));
  });
}

/** The first of `count` consecutive free ports. */
export async function freePorts(count: number): Promise<number> {
  for (let first = PORT_MIN + (process.pid % 1000) * BLOCK; ; first += BLOCK) {
    const free = await Promise.all(Array.from({ length: count }, (_, i) => isFree(first + i)));
    if (free.every(Boolean)) return first;
  }
}
