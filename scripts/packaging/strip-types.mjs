/**
 * Copies the TypeScript modules under FROM to TO, with blanks in place of their types, as Node.js does when it loads
 * them. Each process that does this itself first has to compile the WebAssembly of the parser.
 *
 *   node scripts/packaging/strip-types.mjs FROM TO
 */
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { stripTypeScriptTypes } from 'node:module';
import { dirname, join } from 'node:path';

const [from, to] = process.argv.slice(2);
for (const name of readdirSync(from, { recursive: true })) {
  if (!name.endsWith('.ts')) continue;
  mkdirSync(dirname(join(to, name)), { recursive: true });
  writeFileSync(join(to, name), stripped(join(from, name)));
}

function stripped(path) {
  try {
    return stripTypeScriptTypes(readFileSync(path, 'utf8'));
  } catch (cause) {
    throw new Error(`cannot strip the types of ${path}`, { cause });
  }
}
