/**
 * A *round* is a series of calls to connectors that belong together, such as the checks of one
 * submission. They may share connections, which last until the round's signal aborts.
 */
export async function inRound<T>(work: (round: AbortSignal) => Promise<T>): Promise<T> {
  const ended = new AbortController();
  try {
    return await work(ended.signal);
  } finally {
    ended.abort();
  }
}
