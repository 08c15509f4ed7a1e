import { isFollowedLog } from '../../connectors/index.ts';
import { isStateful, type JobPlan, stageSpecOf } from '../../job/index.ts';
import { replaysSource } from '../../old-formats/index.ts';

/** Where the inputs are that rebuild the state of a stage, or that state itself; null: it has none. */
export function rebuildingFrom(plan: JobPlan, stage: number): 'log' | 'source' | 'states' | null {
  if (!isStateful(plan, stage)) return null;
  if (stageSpecOf(plan, stage).logsState) return 'states';
  return replaysSource(plan, stage, isFollowedLog(plan, 0)) ? 'source' : 'log';
}
