/** `--schema` and `--write-schema`. */
import { existsSync } from 'node:fs';
import { readFile, writeFile } from 'node:fs/promises';
import { resolve } from 'node:path';
import { fault, reasonOf } from '../core/index.ts';
import {
  formatSchemaFile,
  isPipe,
  parseSchemaFile,
  type SchemaDraft,
  type SchemaEntry,
} from '../job/index.ts';
import { visibleLines } from './format/index.ts';
import { type Io, write } from './io.ts';
import type { Flags } from './options.ts';

/** The entries of the file that `--schema` names, if any. @throws USAGE, SCHEMA_FILE_INVALID */
export async function readSchema(
  { schema: path }: Pick<Flags, 'schema'>,
  cwd: string,
): Promise<SchemaEntry[] | undefined> {
  if (path === undefined) return undefined;
  const text = await readFile(resolve(cwd, path), 'utf8').catch((error: unknown) => {
    const problem = `cannot read the schema file ${path}: ${reasonOf(error)}; \`rainstorm plan --write-schema\` writes one`;
    throw fault('USAGE', { problem }, error);
  });
  return parseSchemaFile(text, path);
}

/** A file with other content is kept unless `overwrite`, because it may have been edited. @throws USAGE */
export async function writeSchema(
  { entries, warnings }: SchemaDraft,
  { path, overwrite }: { readonly path: string; readonly overwrite: boolean },
  io: Io,
): Promise<void> {
  const text = formatSchemaFile(entries);
  for (const advice of warnings) await write(io.stderr, `${visibleLines(advice)}\n`);
  if (isPipe(path)) return write(io.stdout, text);
  const target = resolve(io.cwd, path);
  const refuse = (error: unknown): never => {
    const problem = `cannot write the schema file ${path}: ${reasonOf(error)}; choose another path`;
    throw fault('USAGE', { problem }, error);
  };
  if (!overwrite && existsSync(target) && (await readFile(target, 'utf8').catch(refuse)) !== text) {
    const problem = `${path} exists and has other content; pass --overwrite to replace it, or print the new schema with --write-schema -`;
    throw fault('USAGE', { problem });
  }
  await writeFile(target, text).catch(refuse);
  await write(io.stderr, `wrote ${path}; check it, and run the job with --schema ${path}\n`);
}
