/** The names of a source's replication slot and publication, such as `rainstorm_orders_ID`. */
import {
  type JobPlan,
  readerOfSource,
  type SlotOwner,
  type SourceName,
} from '../../../job/index.ts';
import type { SourceContext } from './source-options.ts';

export type SlotUser = Pick<SourceContext, 'url' | 'jobName' | 'id' | 'spec' | 'options'>;

/** It has only the characters that a slot allows. */
export function slotName({ jobName, id }: SourceName): string {
  return `rainstorm_${jobName
    .toLowerCase()
    .replace(/[^a-z0-9]/g, '_')
    .slice(0, 15)}_${id}`;
}

/** The slots that a job keeps for as long as it can resume. */
export function slotNamesOf({ id, spec }: Pick<JobPlan, 'id' | 'spec'>): string[] {
  return spec.sources.flatMap(({ connector, follow, isServerView }, index) => {
    const hasSlot = connector?.kind === 'postgres' && follow && !isServerView;
    if (!hasSlot || readerOfSource(spec, index) !== index) return [];
    return slotName(connector.owner ?? { jobName: spec.name, id: `${id}_s${index}` });
  });
}

export function publicationName(context: SlotUser): string {
  return context.options.publication ?? ownPublication(context);
}

/** It is named like the slot of the job that created it. */
export function ownPublication(context: SlotUser): string {
  return slotName(handoverOf(context)?.from[0] ?? context);
}

/** For a job that was restored from a savepoint, the jobs whose slot it takes over. */
export function handoverOf({ spec }: SlotUser): SlotOwner['takesOver'] {
  return spec.connector?.owner?.takesOver;
}
