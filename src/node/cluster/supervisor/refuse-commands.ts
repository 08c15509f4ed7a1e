import {
  type ClusterService,
  clusterRequests,
  type FileService,
  fileRequests,
  type JobService,
  jobRequests,
  methodsOf,
  versionMethods,
} from '../../../api/index.ts';
import { type Closer, type Fault, reasonOf } from '../../../core/index.ts';
import { answerCommands } from '../command-socket.ts';
import type { NodeHome } from '../node-home.ts';

/**
 * Tells commands with `--data` why the node is out of service, if the disk allows a socket. The
 * node's port stays closed, so that clients of any release try their next address.
 */
export function refuseCommands(home: NodeHome, reason: () => Fault): Closer {
  if (!home.isLocked) return () => undefined;
  const refuse = (): never => {
    throw reason();
  };
  const opened = answerCommands(home, 'offline-node', () => ({
    ...versionMethods(),
    ...methodsOf<ClusterService>(clusterRequests, refuse),
    ...methodsOf<JobService>(jobRequests, refuse),
    ...methodsOf<FileService>(fileRequests, refuse),
  })).catch((error: unknown) => {
    home.log.warn('cannot answer commands on this machine', { reason: reasonOf(error) });
    return null;
  });
  return async () => {
    const close = await opened;
    await close?.();
  };
}
