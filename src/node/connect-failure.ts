/** Chooses the error of a command that has tried every address of `--cluster`. Pure. */
import { fault, isFault } from '../core/index.ts';

/** A node that is down must not hide why another has refused the connection, or that all are down. */
export function connectFailure(failures: readonly unknown[]): unknown {
  const refusal = failures.find(
    (error) => isFault(error, 'KEY_WRONG') || isFault(error, 'PEER_FOREIGN'),
  );
  if (refusal !== undefined) return refusal;
  const down = failures.filter((error) => isFault(error, 'PEER_UNREACHABLE'));
  if (failures.length === 1 || down.length < failures.length) return failures.at(-1);
  const address = down.map(({ parameters }) => parameters.address).join(' or ');
  const reasons = new Set(down.map(({ parameters }) => parameters.reason));
  const reason = [...reasons].join(', ') || 'no address was given';
  return fault('PEER_UNREACHABLE', { address, reason }, down.at(-1));
}
