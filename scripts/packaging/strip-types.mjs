/**
 * Copies the TypeScript modules under FROM to TO, with blanks in place of their types, as Node.js does when it loads
 * them. Each process that does this itself first has to compile the WebAssembly of the parser. A module is skipped if it
 * has not changed since the last run.
 *
 *   node scripts/packaging/strip-types.mjs FROM TO
 */
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  writeFileSync,
} from 'node:fs';
import { stripTypeScriptTypes } from 'node:module';
import { dirname, join } from 'node:path';

const [from, to] = process.argv.slice(2);
for (const name of readdirSync(from, { recursive: true })) {
  if (!name.endsWith('.ts')) continue;
  const text = readFileSync(join(from, name), 'utf8');
  const original = join(to, `${name}.original`);
  if (existsSync(original) && readFileSync(original, 'utf8') === text) continue;
  mkdirSync(dirname(original), { recursive: true });
  // Another run may be loading this module.
  const draft = join(to, `${name}.${process.pid}`);
  writeFileSync(draft, stripped(text, join(from, name)));
  renameSync(draft, join(to, name));
  writeFileSync(original, text);
}

function stripped(text, path) {
  try {
    return stripTypeScriptTypes(text);
  } catch (cause) {
    throw new Error(`cannot strip the types of ${path}`, { cause });
  }
}
