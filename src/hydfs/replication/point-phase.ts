import { assert } from '../../core/index.ts';
import type { Inventory } from './reconcile.ts';
import type { ReplicaLink } from './replica-link.ts';
import type { FileExtent } from './stored-files.ts';

/** One attempt to get from survey to serving; work begun for an earlier attempt has no effect. */
export interface Attempt {
  readonly abort: AbortController;
  readonly found: Map<ReplicaLink, { readonly session: number; readonly inventory: Inventory }>;
  own: readonly FileExtent[] | null;
}

/** The phase of a ring point at its primary; see `primary-point.ts`. */
export type PointPhase =
  | { readonly kind: 'inactive' }
  | { readonly kind: 'surveying'; readonly attempt: Attempt }
  | { readonly kind: 'reconciling'; readonly attempt: Attempt }
  | { readonly kind: 'active' }
  | { readonly kind: 'fenced'; readonly version: number };

type PhaseKind = PointPhase['kind'];

const edges = {
  inactive: ['inactive', 'surveying', 'fenced'],
  surveying: ['inactive', 'surveying', 'reconciling', 'fenced'],
  reconciling: ['inactive', 'surveying', 'active', 'fenced'],
  active: ['inactive', 'surveying', 'fenced'],
  fenced: ['inactive', 'surveying', 'fenced'],
} as const satisfies Record<PhaseKind, readonly PhaseKind[]>;

/** Asserts that the transition is legal, and returns `to`. */
export function next(from: PointPhase, to: PointPhase): PointPhase {
  const allowed: readonly PhaseKind[] = edges[from.kind];
  assert(allowed.includes(to.kind), `a point goes from ${from.kind} to ${to.kind}`);
  return to;
}
