/**
 * Asks for the view every second, while the browser tab is visible.
 *
 * After three seconds without a response, the view is marked as stale. Polling continues after a run
 * has ended, because resuming it serves the same link again.
 */

import type { PageView } from '../view.ts';
import { type Api, Refused } from './api.ts';

const POLL_MS = 1000;
/** Counted from the last response. */
const OLD_MS = 3000;
/** A request that hangs would otherwise prevent all later ones. */
const REQUEST_MS_MAX = 15_000;

export interface Seen {
  readonly view: PageView | null;
  /** Why there is no newer one; empty while there is. */
  readonly problem: string;
  /** The token is not the one of this page. */
  readonly isRefused: boolean;
}

export const nothingSeen: Seen = { view: null, problem: '', isRefused: false };

/** Calls `show` with what is seen until the returned function is called. */
export function poll(api: Api, show: (change: (seen: Seen) => Seen) => void): () => void {
  let isOver = false;
  let isPending = false;
  let timer = 0;
  const fail = (problem: string, isRefused = false): void => {
    if (!isOver) show((seen) => (isFinal(seen.view) ? seen : { ...seen, problem, isRefused }));
  };
  const ask = async (): Promise<void> => {
    clearTimeout(timer);
    if (isOver || isPending || document.hidden) return;
    isPending = true;
    const old = window.setTimeout(() => fail('No response'), OLD_MS - POLL_MS);
    try {
      const view = await api.get<PageView>('api/view', {}, AbortSignal.timeout(REQUEST_MS_MAX));
      if (!isOver) show(() => ({ ...nothingSeen, view }));
    } catch (error) {
      if (error instanceof Refused) fail(error.message, error.status === 401);
      else fail('No response');
    }
    clearTimeout(old);
    isPending = false;
    timer = window.setTimeout(ask, POLL_MS);
  };
  document.addEventListener('visibilitychange', ask);
  void ask();
  return () => {
    isOver = true;
    clearTimeout(timer);
    document.removeEventListener('visibilitychange', ask);
  };
}

/** Whether the view stays true without a server: its run has ended, and left no job running. */
function isFinal(view: PageView | null): boolean {
  return view?.isLast === true && !view.jobs.some(({ isLive }) => isLive);
}
