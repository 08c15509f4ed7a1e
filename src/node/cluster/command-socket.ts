import { chmod, unlink } from 'node:fs/promises';
import type { Closer } from '../../core/index.ts';
import {
  dispatch,
  type Identity,
  type RpcMethods,
  RpcServer,
  TcpTransport,
} from '../../transport/index.ts';
import { OpenConnections } from '../open-connections.ts';
import { makeSocketFolder } from '../socket-folder.ts';
import type { NodeHome } from './node-home.ts';

/** Answers commands of this machine on a socket that only its user may open. */
export async function answerCommands(
  { dir, clock, log }: Pick<NodeHome, 'dir' | 'clock' | 'log'>,
  node: string,
  methods: () => RpcMethods,
): Promise<Closer> {
  await makeSocketFolder(dir);
  await unlink(dir.socket).catch((error: NodeJS.ErrnoException) => {
    if (error.code !== 'ENOENT') throw error;
  });
  const identity: Identity = { node, role: 'node', term: () => 0 };
  const transport = new TcpTransport({ identity, clock, log });
  const openConnections = new OpenConnections();
  const listener = await transport.listen(`unix:${dir.socket}`, (connection) =>
    dispatch(connection, [
      openConnections.receiver(connection),
      new RpcServer(connection, methods(), log),
    ]),
  );
  await chmod(dir.socket, 0o600);
  return async () => {
    await listener.close();
    openConnections.close();
  };
}
