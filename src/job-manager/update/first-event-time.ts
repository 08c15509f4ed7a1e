/**
 * The sources that an edit begins to read for event time. From then on, each block of records names its file or
 * partition. The earlier ones do not, so their readers must have processed them (`stranded-records.ts`). Pure.
 */
import { isFollowedLog } from '../../connectors/index.ts';
import { type JobSpec, sourceReaders, traitsOf } from '../../job/index.ts';

/** The numbers of the stages that read such a source. */
export function newlyTimedStages(stored: JobSpec, edited: JobSpec): number[] {
  return newlyTimed(stored, edited).flatMap((source) => sourceReaders(stored.stages, source));
}

/** Why such a source cannot continue, as a clause; null if all can. */
export function changedEventTime(
  stored: JobSpec,
  edited: JobSpec,
  isFromNow: boolean,
): string | null {
  const source = newlyTimed(stored, edited).find(
    (number) => !(isFromNow && canGainTime(stored, number)),
  );
  return source === undefined
    ? null
    : `${stored.sources[source].file} would now be read for event time`;
}

function newlyTimed(stored: JobSpec, edited: JobSpec): number[] {
  return stored.sources.flatMap(({ splits }, i) => (!splits && edited.sources[i].splits ? i : []));
}

/** Followed logs and topics have the same position and the same log either way, unlike other sets of files. */
function canGainTime(spec: JobSpec, source: number): boolean {
  const read = spec.sources[source];
  const readers = sourceReaders(spec.stages, source).map((stage) => spec.stages[stage - 1]);
  if (readers.some(({ part }) => part?.plan.parallel)) return false;
  return (
    isFollowedLog({ id: '', spec }, source) || (read.follow && traitsOf(read).holds === 'messages')
  );
}
