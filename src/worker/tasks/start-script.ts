import { FunctionProcess } from '../../operator/index.ts';
import type { TaskContext } from './task-context.ts';

/** Starts the Python file of a stage for one of its source or sink functions; it prints to the task's log. */
export function scriptStarter({
  plan,
  services,
  diagnostics,
}: TaskContext): (stage: number) => Promise<FunctionProcess> {
  return async (stage) => {
    const command = await services.resolveOperator(plan, stage);
    const { clock, groupsFile } = services;
    return new FunctionProcess({ command, clock, groupsFile, log: diagnostics });
  };
}
