import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { fault } from '../../core/index.ts';
import { startTrace } from '../start-trace.ts';
import type { OperatorCommand } from '../types.ts';
import { operatorName } from './resolve-operator.ts';

const READ = 'import sys; compile(open(sys.argv[1], "rb").read(), sys.argv[1], "exec")';

/**
 * Has Python read the script of `command`, without running it. Other programs are taken as they are.
 * @throws OPERATOR_START_FAILED
 */
export async function checkSyntax(command: OperatorCommand): Promise<void> {
  const { argv, kind, shim, env } = command;
  if (kind !== 'python') return;
  const script = argv[shim ? 4 : 2];
  await promisify(execFile)(argv[0], ['-c', READ, script], { env: { ...env } }).catch(
    (error: { readonly stderr: string }) => {
      const operator = operatorName(command);
      const trace = startTrace(error.stderr, operator);
      throw fault('OPERATOR_START_FAILED', { operator, how: 'exited with 1', trace }, error);
    },
  );
}
