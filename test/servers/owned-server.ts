/** Runs the server of a script in this folder. It never outlives this process (`owned.sh`). */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';

export interface ServerOptions {
  readonly port: number;
  readonly dir: string;
  readonly env?: Readonly<Record<string, string>>;
}

export interface OwnedServer {
  /** Stops it like a crash. Further calls do nothing. */
  stop(): Promise<void>;
}

export async function startServer(
  script: string,
  { port, dir, env }: ServerOptions,
): Promise<OwnedServer> {
  // In a session of its own, the script survives a signal to this process's whole group.
  const child = spawn(join(import.meta.dirname, 'owned.sh'), [script, String(port), dir], {
    detached: true,
    env: { ...process.env, ...env },
  });
  const ended = Promise.all([once(child, 'exit'), text(child.stderr)]).then(([[code], stderr]) => {
    if (code !== 0) throw new Error(`${script} has failed: ${stderr}`);
  });
  await Promise.race([once(child.stdout, 'data'), ended]);
  const handles = [child, child.stdout, child.stderr];
  for (const handle of handles) handle.unref();
  return {
    stop() {
      for (const handle of handles) handle.ref();
      child.stdin.destroy();
      return ended;
    },
  };
}
