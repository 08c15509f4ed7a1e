/** DuckDB, PyArrow and boto3, as independent readers and writers. */
import { execFile, spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { PythonProcess } from '../python-process.ts';

const script = join(import.meta.dirname, '..', '..', 'servers', 'lake-tools.sh');

export const toolsMissing =
  spawnSync(script, ['check']).status === 0
    ? null
    : 'DuckDB and PyArrow are not installed; run test/servers/lake-tools.sh install';

let runner: PythonProcess | null = null;

/** Runs a Python script with these tools, and returns the JSON that it prints. All calls share one process. */
export async function runTool<T>(path: string, ...args: readonly string[]): Promise<T> {
  runner ??= new PythonProcess(script, ['run', join(import.meta.dirname, 'tool_runner.py')]);
  return JSON.parse(await runner.call<string>(path, ...args));
}

/** Runs a script that needs pandas, which the shared process hides. */
export async function runWithPandas(path: string, ...args: readonly string[]): Promise<void> {
  await promisify(execFile)(script, ['run', path, ...args]);
}

export interface Table {
  /** `name: type` for each column. */
  readonly arrow: readonly string[];
  readonly duckdb: readonly string[];
  /** Each value as PyArrow casts it to text. DuckDB has read the same values. */
  readonly rows: readonly (readonly (string | null)[])[];
}

export function oracle<T>(...args: readonly string[]): Promise<T> {
  return runTool(join(import.meta.dirname, 'oracle.py'), ...args);
}

export function readTables(...paths: readonly string[]): Promise<Table[]> {
  return oracle('read', ...paths);
}
