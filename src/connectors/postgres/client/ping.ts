/** Checks that a server or pooler is alive, without a login. */
import { connect } from 'node:net';

/** The protocol's SSLRequest. A pooler answers it by itself, whereas a login may need one of its server connections. */
const SSL_REQUEST = Buffer.from([0, 0, 0, 8, 0x04, 0xd2, 0x16, 0x2f]);

/** Resolves with whether an answer arrives before the connection ends or `signal` aborts. */
export function ping(
  {
    host = '',
    port = 0,
  }: { readonly host?: string | undefined; readonly port?: number | undefined },
  signal: AbortSignal,
): Promise<boolean> {
  if (signal.aborted) return Promise.resolve(false);
  const address = host.startsWith('/') ? { path: `${host}/.s.PGSQL.${port}` } : { host, port };
  const socket = connect({ ...address, signal });
  socket.write(SSL_REQUEST);
  return new Promise<boolean>((resolve) => {
    socket.on('data', () => resolve(true));
    socket.on('error', () => resolve(false));
    socket.on('close', () => resolve(false));
  }).finally(() => socket.destroy());
}
