/**
 * DuckDB's library, compressed as `src/operator/command/sql-library.ts` reads it. Compressing takes seconds, so the
 * result is kept in `dist` for each version and processor.
 */
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { brotliCompress, constants } from 'node:zlib';
import { root } from '../lib/setup.mjs';
import { fetchFile } from './node-bases.mjs';

/** The name of the asset in an executable. */
export const SQL_LIBRARY = 'sql-library';
/** The embedded text with the path of a library that needs no extracting, for the program of the tests. */
export const SQL_LIBRARY_PATH = 'sql-library-path';
const FILE = 'libduckdb.so';

const packageName = (processor) => `@duckdb/node-bindings-linux-${processor}`;

/** The folder of the installed package, from the top of the project. */
export function sqlPackage(processor = process.arch) {
  return `node_modules/${packageName(processor)}`;
}

export function installedSqlLibrary(processor = process.arch) {
  return join(root, sqlPackage(processor), FILE);
}

/**
 * The path of the compressed library for `processor`.
 * @throws Complaint when it is not installed and cannot be fetched
 */
export async function packedSqlLibrary(processor) {
  const name = packageName(processor);
  const manifest = readFileSync(join(root, 'scripts', 'binaries', 'package.json'), 'utf8');
  const version = JSON.parse(manifest).optionalDependencies[name];
  const folder = join(root, 'dist', `duckdb-${version}-${processor}`);
  const assetPath = join(folder, 'library.bin');
  if (existsSync(assetPath)) return assetPath;
  mkdirSync(folder, { recursive: true });
  const installed = installedSqlLibrary(processor);
  const path = existsSync(installed) ? installed : fetchFile(`${name}@${version}`, FILE, folder);
  const fresh = `${assetPath}.${process.pid}`;
  writeFileSync(fresh, await pack(readFileSync(path)));
  renameSync(fresh, assetPath);
  rmSync(join(folder, FILE), { force: true });
  return assetPath;
}

/** A line of JSON with the size and checksum, then Brotli, because Node 20 has no zstd. */
export async function pack(library) {
  const sha256 = createHash('sha256').update(library).digest('hex');
  const params = { [constants.BROTLI_PARAM_QUALITY]: 5, [constants.BROTLI_PARAM_LGWIN]: 24 };
  return Buffer.concat([
    Buffer.from(`${JSON.stringify({ bytes: library.length, sha256 })}\n`),
    await promisify(brotliCompress)(library, { params }),
  ]);
}
