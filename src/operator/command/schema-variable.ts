/** Passes the schema of a stage to its Python process, which applies it before it describes its sources. */
import { deflateSync } from 'node:zlib';
import { type Fault, fault } from '../../core/index.ts';
import { canonicalJson, hidePasswords, type StageSchema } from '../../job/index.ts';

const VARIABLE = 'RAINSTORM_SCHEMA';
/** Linux limits a variable, with its name, to 128 KiB. */
const VALUE_BYTES_MAX = 127 * 1024;
/** The exit code of a process whose graph does not fit the schema (`api/schema_file.py`). */
export const SCHEMA_MISMATCH_EXIT = 78;

/** @throws USAGE */
export function schemaVariable(schema: StageSchema | undefined): Record<string, string> {
  if (schema === undefined) return {};
  const value = deflateSync(canonicalJson(schema)).toString('base64');
  if (value.length <= VALUE_BYTES_MAX) return { [VARIABLE]: value };
  const problem = 'the schema file is too large; remove the columns that the job does not read';
  throw fault('USAGE', { problem });
}

/** Why a process has refused its schema, in its own words; null for any other failure. */
export function schemaFault(env: object, code: number | null, stderr: string): Fault | null {
  if (!(VARIABLE in env) || code !== SCHEMA_MISMATCH_EXIT) return null;
  return fault('USAGE', { problem: hidePasswords(stderr.trimEnd()) });
}
