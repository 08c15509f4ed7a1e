import { isFault, type Logger } from '../../core/index.ts';
import { type Datagrams, openUdp } from '../../membership/index.ts';
import type { Connection, Listener, Transport } from '../../transport/index.ts';

/** With many sockets on a machine, a port that is free for TCP now and then has one for UDP. */
const TRIES = 20;

export interface NodeSocketOptions {
  readonly transport: Pick<Transport, 'listen'>;
  /** `host:port`; port 0 takes one that is free for both */
  readonly bind: string;
  readonly log: Logger;
}

/**
 * Listens for connections and for datagrams on the same port.
 * @throws PORT_IN_USE, LISTEN_FAILED, KEY_REQUIRED, ADDRESS_INVALID
 */
export async function openNodeSockets(
  { transport, bind, log }: NodeSocketOptions,
  accept: (connection: Connection) => void,
): Promise<{ readonly listener: Listener; readonly datagrams: Datagrams }> {
  for (let tries = 1; ; tries++) {
    const listener = await transport.listen(bind, accept);
    try {
      return { listener, datagrams: await openUdp({ bind: listener.address, keyed: true, log }) };
    } catch (error) {
      await listener.close();
      const mayBeAnother = bind.endsWith(':0') && isFault(error, 'PORT_IN_USE');
      if (!mayBeAnother || tries === TRIES) throw error;
    }
  }
}
