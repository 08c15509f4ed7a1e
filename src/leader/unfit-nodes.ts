/** Shows users which nodes cannot run a job's tasks. */
import { type Warning, warning } from '../core/index.ts';
import { taskName } from '../job/index.ts';
import type { JobRun, LeaderState } from './state.ts';
import type { JobView } from './view-types.ts';

export function viewUnfitNodes({ control }: LeaderState, run: JobRun): Pick<JobView, 'unfitNodes'> {
  const unfitNodes = run.rejections.flatMap((rejection) => {
    const address = control.nodes.get(rejection.node)?.address;
    if (address === undefined) return [];
    return [{ address, task: taskName(run.plan, rejection), cause: rejection.cause }];
  });
  return unfitNodes.length === 0 ? {} : { unfitNodes };
}

/** One line for each unfit node, with the cause. */
export function describeUnfitNodes({ unfitNodes = [] }: Pick<JobView, 'unfitNodes'>): Warning[] {
  return unfitNodes.map(({ address, task, cause }) => {
    return warning('NODE_UNFIT', { address, task, cause: cause.split('\n', 1)[0] });
  });
}
