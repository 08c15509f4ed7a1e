/** Marks a refusal as a limit of the engine that concerns only some views, which the server may compute instead. */
import { Fault, isFault } from '../core/index.ts';

/** By the path of each view, why the engine cannot compute it. */
export type RefusedViews = Readonly<Record<string, string>>;

export function refusingViews(refusal: Fault, views: RefusedViews = {}): Fault {
  if (Object.keys(views).length === 0) return refusal;
  const parameters = { ...refusal.parameters, refusedViews: JSON.stringify(views) };
  return new Fault(refusal.code, parameters, refusal.cause);
}

/** Null for any other error. */
export function refusedViewsOf(error: unknown): RefusedViews | null {
  const marked = isFault(error) ? error.parameters.refusedViews : undefined;
  return marked === undefined ? null : JSON.parse(String(marked));
}
