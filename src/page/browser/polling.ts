/**
 * Asks for the view every two seconds, while the browser tab is visible.
 *
 * After five seconds without a response, the view is marked as stale.
 */

import type { PageView } from '../view.ts';
import { type Api, Refused } from './api.ts';

const POLL_MS = 2000;
const OLD_MS = 5000;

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
  let timer = 0;
  let old = 0;
  const ask = async (): Promise<void> => {
    clearTimeout(timer);
    if (isOver || document.hidden) return;
    old ||= window.setTimeout(() => {
      show((seen) => ({ ...seen, problem: seen.problem || 'No response' }));
    }, OLD_MS);
    try {
      const view = await api.get<PageView>('/api/view');
      clearTimeout(old);
      old = 0;
      if (!isOver) show(() => ({ ...nothingSeen, view }));
      if (view.isLast) isOver = true;
    } catch (error) {
      const isRefused = error instanceof Refused && error.status === 401;
      const problem = error instanceof Refused ? error.message : 'No response';
      if (!isOver) show((seen) => ({ ...seen, problem, isRefused }));
      if (isRefused) isOver = true;
    }
    if (!isOver) timer = window.setTimeout(ask, POLL_MS);
  };
  document.addEventListener('visibilitychange', ask);
  void ask();
  return () => {
    isOver = true;
    clearTimeout(timer);
    clearTimeout(old);
    document.removeEventListener('visibilitychange', ask);
  };
}
