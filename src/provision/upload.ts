/**
 * Writes bytes into a file of a host, continuing where an earlier try has stopped. They go to the input
 * of a shell program, so that the SSH server needs no SFTP.
 *
 *   U1  The file's name belongs to its bytes (a hash of them), so what is there already is a part of
 *       them, whoever wrote it. Each try writes at the place where its bytes belong, not behind what it
 *       finds: two that write at once write the same.
 *   U2  Each piece must be taken within STALL_MS.
 *   U3  Nothing here is trusted: the whole is checked by its hash on the host.
 */
import type { Ran } from './remote-process.ts';
import { readRemoteFacts } from './remote-script.ts';
import type { SshSession } from './ssh-session.ts';

const PIECE_BYTES = 256 * 1024;
const STALL_MS = 30_000;

export interface UploadOptions {
  readonly session: SshSession;
  /** the shell program that tells `from`, then writes its input there */
  readonly script: string;
  readonly bytes: Uint8Array;
  /** called with how many bytes the connection has taken, those of earlier tries included */
  readonly onBytes?: (done: number) => void;
}

/**
 * Uploads; resolves with how the program ended.
 * @throws SSH_LOST
 */
export async function upload({ session, script, bytes, onBytes }: UploadOptions): Promise<Ran> {
  const running = await session.start(script, STALL_MS);
  const printed = await session.within(STALL_MS, () =>
    running.untilPrinted(/^rainstorm:from=\d+\n/m),
  );
  const from = readRemoteFacts(printed).get('from');
  for (let at = Number(from ?? bytes.length); at < bytes.length; at += PIECE_BYTES) {
    const piece = bytes.subarray(at, at + PIECE_BYTES);
    await session.within(STALL_MS, () => running.write(piece));
    onBytes?.(at + piece.length);
  }
  running.endInput();
  return session.within(STALL_MS, () => running.ended);
}
