/** The version of a node, and how to tell the user which nodes cannot run a job. */
import { fault } from '../core/index.ts';
import {
  type ClusterFeature,
  CONTROL_LOG_FEATURE,
  missingFeatures,
  usedFeatures,
} from './features.ts';
import type { JobSpec } from './job-spec.ts';

export interface NodeVersion {
  /** As `0.1.0+d6f554d`. */
  readonly release: string;
  readonly features: readonly string[];
  /** Of its machine or cgroup. Release 1.0.0 and earlier ones do not report it. */
  readonly memoryBytes?: number | undefined;
}

/** A node by its address; without `version` it is this very process. */
export interface VersionedNode {
  readonly address: string;
  readonly version?: NodeVersion;
}

/** Nodes that lack features, as parameters of a message. */
export type Shortfall = {
  /** As `10.0.0.2:7070 (0.1.0+d6f554d), 10.0.0.3:7070 (0.1.0+d6f554d)`. */
  readonly nodes: string;
  readonly features: string;
};

export function supportsAll({ version }: VersionedNode, needed: readonly string[]): boolean {
  return version === undefined || missingFeatures(needed, version.features).length === 0;
}

/** Those of `nodes` that lack any of `needed`, and what they lack; null when there are none. */
export function shortfallOf(
  nodes: readonly VersionedNode[],
  needed: readonly string[],
): Shortfall | null {
  const lacking = nodes.filter((node) => !supportsAll(node, needed));
  if (lacking.length === 0) return null;
  const names = lacking.map(({ address, version }) => `${address} (${version?.release})`);
  const features = lacking.flatMap(({ version }) =>
    missingFeatures(needed, version?.features ?? []),
  );
  return { nodes: names.sort().join(', '), features: [...new Set(features)].sort().join(', ') };
}

/** A note on the nodes that get no task of `spec`, if there are any. */
export function notesOnOldNodes(nodes: readonly VersionedNode[], spec: JobSpec): string[] {
  if (nodes.every(({ version }) => version === undefined)) return [];
  const shortfall = shortfallOf(nodes, usedFeatures(spec));
  if (shortfall === null) return [];
  return [
    `${spec.name} will not run on ${shortfall.nodes}, which lack the features ${shortfall.features}; upgrade these nodes to use them`,
  ];
}

/**
 * A voter that cannot decode a command stops following the log, which can cost the cluster its quorum.
 * @throws CLUSTER_NOT_UPGRADED when `action` needs a command that one of `nodes` does not know
 */
export function checkControlLog(
  nodes: readonly VersionedNode[],
  action: string,
  feature: ClusterFeature = CONTROL_LOG_FEATURE,
): void {
  const shortfall = shortfallOf(nodes, [feature]);
  if (shortfall !== null) throw fault('CLUSTER_NOT_UPGRADED', { action, nodes: shortfall.nodes });
}
