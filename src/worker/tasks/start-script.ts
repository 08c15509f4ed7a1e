import type { ConnectorHost } from '../../connectors/index.ts';
import { present } from '../../core/index.ts';
import { FunctionProcess, type OperatorCommand } from '../../operator/index.ts';
import type { TaskContext } from './task-context.ts';

/** Start the processes of sources and sinks that are written in Python. They print to the task's log. */
export function pythonStarters({
  plan,
  services,
  diagnostics,
}: TaskContext): Pick<ConnectorHost, 'startScript' | 'startPlugin'> {
  const { clock, groupsFile } = services;
  const start = (command: OperatorCommand): FunctionProcess =>
    new FunctionProcess({ command, clock, groupsFile, log: diagnostics });
  return {
    startScript: async (stage) => start(await services.resolveOperator(plan, stage)),
    startPlugin: async (job, stage) =>
      start(await present(services.resolvePlugin, 'a node runs plug-ins')(job, stage)),
  };
}
