/**
 * transport: connections that carry the messages of `wire`, and requests over them.
 *
 *   const transport: Transport = new TcpTransport({ identity, clock: systemClock });
 *   const listener = await transport.listen('127.0.0.1:0', (connection) => {
 *     serveRpc(connection, { echo: unary(z.string(), async (text) => text) });
 *   });
 *   const client = openRpc(await transport.connect(listener.address));
 *   await client.call('echo', 'hello');
 *
 * Binary payloads travel beside params, results and items without being copied: they are the last
 * argument of `call` and of the method, and a `Bulk` that the method returns or yields is passed to
 * the caller.
 *
 * Nodes on several machines pass `secure: keyedSockets(() => keys)` with the keys from
 * `readKeyFile`; README.md describes the guarantees. `Redial` keeps a connection to an address
 * open.
 *
 * A shared connection routes its messages with `dispatch`. For backpressure, a sender calls
 * `connection.drained()` and waits if it returns a promise.
 */
export { formatAddress, isLoopback, parseAddress, type Target } from './address.ts';
export { Bulk } from './bulk.ts';
export { CLUSTER_KEY_BYTES, ClusterKey, type ClusterKeys } from './cluster-key.ts';
export type {
  Connection,
  ConnectionHandler,
  Identity,
  Listener,
  Peer,
  Transport,
} from './connection.ts';
export { dispatch, type Receiver } from './dispatch.ts';
export { InProcessHub, type InProcessOptions, InProcessTransport } from './in-process-transport.ts';
export { makeKeyFile, parseKeyFile, readKeyFile } from './key-file.ts';
export { keyedSockets } from './keyed-sockets.ts';
export { defaultLimits, type TransportLimits } from './limits.ts';
export { ensureKeyFile, ownerKeyFile } from './owner-key.ts';
export { Redial, type RedialOptions } from './redial.ts';
export { answerOf, reporting, type Share } from './reporting.ts';
export { openRpc, RpcClient } from './rpc-client.ts';
export { type RpcMethod, type RpcMethods, streaming, unary } from './rpc-method.ts';
export { RpcServer, serveRpc } from './rpc-server.ts';
export { plainSockets, type ServerEvents, type SocketFactory } from './sockets.ts';
export { type TcpOptions, TcpTransport } from './tcp-transport.ts';
