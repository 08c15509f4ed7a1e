/**
 * Detects a folder that is ahead of its job, as after the data directory alone was restored from a copy. The job would
 * cut its next batches differently, skip those whose names exist, and add the others to the same rows.
 */
import type { ConnectorContext } from '../connector.ts';
import type { DestinationOptions } from '../destination.ts';
import { failed } from '../external/errors.ts';
import { PART_PREFIX, type PartStore, partStem } from './part-store.ts';

export interface SearchedStore extends Pick<PartStore, 'noun'> {
  /** Whether the folder or any of its partitions has a part with a matching name. */
  hasPart(matches: (name: string) => boolean): Promise<boolean>;
}

/** @throws FENCED, CONNECTOR_FAILED if the store has a part of a batch that the job has not begun */
export async function refuseLaterParts(
  context: ConnectorContext<unknown, unknown>,
  { begun, remembered, remember }: DestinationOptions,
  store: SearchedStore,
): Promise<void> {
  if (begun === undefined) return;
  const [own, first] = [`${PART_PREFIX}${context.id}-`, partStem(context.id, begun)];
  if (!(await store.hasPart((name) => name.startsWith(own) && name >= first))) return;
  await remember(remembered); // a successor may have got further: then this throws FENCED
  const problem = 'it has later results than the job, so the data directory is an older copy';
  const parts = `the ${store.noun}s ${first}.* and those of that job with higher numbers`;
  throw failed(context, `${problem}; to write those results again, remove ${parts}`);
}
