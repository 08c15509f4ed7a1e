/** How a process learns the release, the features and the memory of another one. */
import * as z from 'zod';
import { isFault, machineMemory, releaseName } from '../core/index.ts';
import {
  FIRST_RELEASE_FEATURES,
  type NodeVersion,
  SECOND_RELEASE_FEATURES,
  supportedFeatures,
} from '../job/index.ts';
import { type RpcClient, type RpcMethods, unary } from '../transport/index.ts';

const METHOD = 'node.version';

/** Not strict: a later release may say more. */
const nodeVersion = z.object({
  release: z.string(),
  features: z.array(z.string()),
  memoryBytes: z.number().optional(),
});

/** The second release, built with or without its Git history. */
const SECOND_RELEASE: readonly unknown[] = ['0.1.0+d6f554d', '0.1.0'];

function ownVersion(): NodeVersion {
  return {
    release: releaseName(),
    features: [...supportedFeatures()],
    memoryBytes: machineMemory(),
  };
}

export function versionMethods(): RpcMethods {
  return { [METHOD]: unary(z.object({}), async () => ownVersion()) };
}

/**
 * The version of the peer. The first two releases do not know the request: the second names itself
 * in its refusal and the first does not. A build between the two counts as the first.
 */
export async function askVersion(rpc: Pick<RpcClient, 'call'>): Promise<NodeVersion> {
  try {
    return nodeVersion.parse(await rpc.call(METHOD, {}));
  } catch (error) {
    if (!isFault(error, 'REQUEST_UNKNOWN')) throw error;
    const { release = '0.1.0+7efb75f' } = error.parameters;
    const isSecond = SECOND_RELEASE.includes(release);
    return {
      release: String(release),
      features: isSecond ? SECOND_RELEASE_FEATURES : FIRST_RELEASE_FEATURES,
    };
  }
}
