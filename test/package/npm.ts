/** Runs npm with this machine's Node, as a user does. */
import { execFile } from 'node:child_process';
import { delimiter } from 'node:path';
import { promisify } from 'node:util';
import { DEADLINE_MS } from './commands.ts';

/** `npm test` and its runner have set these. */
const OF_THE_TESTS =
  /^(?:RAINSTORM_|NODE_(?:ENV|COMPILE_CACHE)$|npm_(?!config_)|npm_config_\w*prefix$)/;

export function userEnvironment(): NodeJS.ProcessEnv {
  const variables = Object.entries(process.env).filter(([name]) => !OF_THE_TESTS.test(name));
  const folders = (process.env.PATH ?? '').split(delimiter);
  const PATH = folders.filter((folder) => !folder.endsWith('node_modules/.bin')).join(delimiter);
  return { ...Object.fromEntries(variables), PATH };
}

export async function npm(cwd: string, ...args: string[]): Promise<void> {
  const options = { cwd, env: userEnvironment(), timeout: DEADLINE_MS };
  await promisify(execFile)('npm', [...args, '--no-audit', '--no-fund'], options);
}

/** Installs `source` globally under `prefix`, which then has the command `bin/rainstorm`. */
export function installGlobally(prefix: string, source: string): Promise<void> {
  return npm(prefix, 'install', '--global', '--prefix', prefix, source);
}
