import { useEffect, useState } from 'preact/hooks';

export interface Repeated<T> {
  /** The latest answer; null before the first. */
  readonly value: T | null;
  /** Why the latest request failed; empty if it did not. */
  readonly problem: string;
}

/**
 * Calls `request` again `pauseMs` after each answer, while the component is mounted and the browser tab is visible.
 * A null `pauseMs` stops the requests and keeps the latest answer. A change of `cause` repeats the request at once.
 */
export function useRepeated<T>(
  request: () => Promise<T>,
  pauseMs: number | null,
  cause = '',
): Repeated<T> {
  const [latest, setLatest] = useState<Repeated<T>>({ value: null, problem: '' });
  useEffect(() => {
    if (pauseMs === null) return undefined;
    let [isOver, isPending, timer] = [false, false, 0];
    const ask = async (): Promise<void> => {
      clearTimeout(timer);
      if (document.hidden || isPending) return;
      isPending = true;
      const change = await request().then(
        (value) => ({ value, problem: '' }),
        (error: Error) => ({ problem: error.message }),
      );
      isPending = false;
      if (isOver) return;
      setLatest((before) => ({ ...before, ...change }));
      timer = window.setTimeout(ask, pauseMs);
    };
    document.addEventListener('visibilitychange', ask);
    void ask();
    return () => {
      isOver = true;
      clearTimeout(timer);
      document.removeEventListener('visibilitychange', ask);
    };
  }, [pauseMs, cause]);
  return latest;
}
