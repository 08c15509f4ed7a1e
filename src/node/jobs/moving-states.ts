/**
 * Decides whether several tasks can share the keys of a stream with an aggregate, and its states go with them
 * (`worker/state/state-moves.ts`). Results must be those of one task, so:
 *
 * 1. The engine has to find the key in the records as they come: it is named by fields, and only filters are in front
 *    of the aggregate.
 * 2. Nothing but the records of a key decides its result. An aggregate behind another one gets results of all of its keys.
 * 3. The records of a key keep their order: several files are read one after the other, which needs one task.
 * 4. Windows close by the newest record of all keys. So another stage, which is one task, does the steps in front of
 *    them and brings the records with their keys and times (`job/times-stage.ts`). Then 1 and 3 ask for nothing.
 */
import { isPipe, type JobSpec, type StageSpec, sourcesOfStage } from '../../job/index.ts';
import type { StreamDescription } from '../../operator/index.ts';

type Steps = StreamDescription['steps'];
type Moving = Pick<StageSpec, 'keyBy' | 'movesState' | 'times'>;

/** The stage with states that can move; a text says why they stay, and null that nobody wants them to move. */
export function movingStates(
  { stages, sources, autoscale }: Pick<JobSpec, 'stages' | 'sources' | 'autoscale'>,
  stage: number,
  steps: Steps,
): Moving | string | null {
  const { tasksMax } = stages[stage];
  if (tasksMax === 0 && autoscale === false) return null;
  const read = sourcesOfStage({ stages, sources }, stage + 1);
  const isInOrder = read.length > 1 && !sources.some(mayNeverEnd);
  const place = steps.findIndex(({ kind }) => kind === 'aggregate');
  if (place < 0) return null;
  const { name, key = null, names, window: isTimed } = steps[place];
  if (isTimed && autoscale === 'advise' && tasksMax <= 1) return null; // 4 costs time, and nothing would move
  const hasKeys = names.length > (isTimed ? BOUNDS : 0);
  const reason =
    (isTimed ? null : whyKeyIsHidden(steps, place)) ??
    whyAllIsNeeded(steps, place) ??
    (isInOrder && !isTimed ? 'its sources must be read in order' : null);
  if (reason === null && isTimed && hasKeys) return { keyBy: [], movesState: true, times: 'taken' };
  if (reason === null && key !== null) return { keyBy: key, movesState: true, times: 'own' };
  if (tasksMax <= 1) return null;
  return reason ?? `the key of ${name} is ${hasKeys ? 'not a field' : 'the same for all records'}`;
}

/** The names of a window in its result: `start` and `end`. */
const BOUNDS = 2;

function whyKeyIsHidden(steps: Steps, place: number): string | null {
  const before = steps.slice(0, place).find(({ kind }) => kind !== 'filter');
  return before === undefined ? null : `${before.name} may change the key of ${steps[place].name}`;
}

function whyAllIsNeeded(steps: Steps, place: number): string | null {
  const behind = steps.slice(place + 1).find(({ kind }) => kind === 'aggregate');
  return behind === undefined ? null : `${behind.name} needs the results of all keys`;
}

export function mayNeverEnd({ file, follow }: JobSpec['sources'][number]): boolean {
  return follow || isPipe(file);
}
