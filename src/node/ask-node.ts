import { type Clock, fault } from '../core/index.ts';
import { openRpc, type RpcClient, type Transport } from '../transport/index.ts';

export interface NodeAsker {
  readonly transport: Transport;
  readonly clock: Clock;
  /** how long one node may take to answer */
  readonly answerMs: number;
  /** aborts when nothing is asked any more */
  readonly over: AbortSignal;
}

/**
 * Asks the node at `address`, over a connection of its own.
 * @throws PEER_UNREACHABLE when it takes too long; what the node answers
 */
export async function askNode<T>(
  { transport, clock, answerMs, over }: NodeAsker,
  address: string,
  work: (rpc: RpcClient) => Promise<T>,
): Promise<T> {
  const late = new AbortController();
  const reason = `no answer in ${answerMs} ms`;
  const timer = clock.timer(answerMs, () =>
    late.abort(fault('PEER_UNREACHABLE', { address, reason })),
  );
  const signal = AbortSignal.any([late.signal, over]);
  try {
    const connection = await transport.connect(address, signal);
    const close = (): void => connection.close();
    signal.addEventListener('abort', close, { once: true });
    try {
      return await work(openRpc(connection));
    } catch (error) {
      throw signal.aborted ? signal.reason : error;
    } finally {
      signal.removeEventListener('abort', close);
      close();
    }
  } finally {
    timer.cancel();
  }
}
