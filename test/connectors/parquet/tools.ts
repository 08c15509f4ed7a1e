/** DuckDB, PyArrow and boto3, as independent readers and writers. */
import { execFile, spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';

const script = join(import.meta.dirname, '..', '..', 'servers', 'lake-tools.sh');

export const toolsMissing =
  spawnSync(script, ['check']).status === 0
    ? null
    : 'DuckDB and PyArrow are not installed; run test/servers/lake-tools.sh install';

/** Runs a Python script with these tools, and returns the JSON that it prints. */
export async function runTool<T>(path: string, ...args: readonly string[]): Promise<T> {
  const { stdout } = await promisify(execFile)(script, ['run', path, ...args], {
    maxBuffer: 256 * 1024 * 1024,
  });
  return JSON.parse(stdout) as T;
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
