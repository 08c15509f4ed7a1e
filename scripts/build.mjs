/**
 * Makes `dist/rainstorm.cjs`, the program as one script for Node 20 and newer, and beside it the client
 * libraries of connectors and DuckDB. npm runs this before it packs the project or installs it from a git URL, so the package has no dependencies of its own:
 * everything that the script needs is in it, and stands under `devDependencies`.
 */

import { copyFileSync, lstatSync, mkdirSync, readlinkSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { installPackages, root, withComplaints } from './lib/setup.mjs';
import { libraryFiles, writeLibraries } from './packaging/libraries.mjs';
import { packedSqlLibrary, SQL_LIBRARY } from './packaging/sql-library.mjs';

const NODE_MAJOR_MIN = 20;

await withComplaints(async () => {
  replaceGlobalLink();
  await installPackages();
  // they need what was just installed
  const { bundle } = await import('./packaging/bundle.mjs');
  const { embeddedTexts, WORKER } = await import('./packaging/embedded-texts.mjs');
  const { NOTICES, notices } = await import('./packaging/notices.mjs');
  const worker = await bundle('src/kernels/pool-entry.ts', null, NODE_MAJOR_MIN);
  const texts = { ...embeddedTexts(), [WORKER]: worker, [NOTICES]: await notices(NODE_MAJOR_MIN) };
  mkdirSync(join(root, 'dist'), { recursive: true });
  await writeLibraries(join(root, 'dist', '/'), NODE_MAJOR_MIN);
  const text = await bundle('src/main.ts', texts, NODE_MAJOR_MIN, { files: libraryFiles('') });
  writeFileSync(join(root, 'dist', 'rainstorm.cjs'), text);
  // A tarball may be installed on any machine.
  const isTarball = ['pack', 'publish'].includes(process.env.npm_command);
  for (const processor of isTarball ? ['x64', 'arm64'] : [process.arch]) {
    const packed = await packedSqlLibrary(processor);
    copyFileSync(packed, join(root, 'dist', `${SQL_LIBRARY}-${processor}.bin`));
  }
  return 0;
});

/**
 * For a git URL, npm prepares a clone in a temporary folder. With `-g` it also installs that clone, as a
 * link to the folder where npm is about to unpack the package: it would be removed with the clone.
 */
function replaceGlobalLink() {
  const { npm_config_global: isGlobal, npm_config_prefix: prefix } = process.env;
  if (isGlobal !== 'true' || prefix === undefined || !/[\\/]git-clone[^\\/]*$/.test(root)) return;
  const link = join(prefix, 'lib', 'node_modules', 'rainstorm');
  const isLink = lstatSync(link, { throwIfNoEntry: false })?.isSymbolicLink() === true;
  if (!isLink || resolve(dirname(link), readlinkSync(link)) !== root) return;
  rmSync(link);
  mkdirSync(link);
}
