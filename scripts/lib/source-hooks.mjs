/**
 * Loaded by each test process: what test files import of `src` comes from the one
 * script that RAINSTORM_TEST_SOURCES names (packaging/test-sources.mjs). Modules that it lacks are read
 * from the tree. The first test file of a group loads the others (test-groups.mjs), and their tests take turns
 * (grouped-tests.mjs). The modules of `test` are read from copies without types.
 */
import { readFileSync } from 'node:fs';
import { createRequire, registerHooks } from 'node:module';
import { dirname, join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { setFlagsFromString } from 'node:v8';
import { mayUseMemory, memoryFolder } from './memory-folder.mjs';
import { countProcessStarts } from './process-starts.mjs';
import { isTestFile, tierOf } from './test-tiers.mjs';

const root = dirname(dirname(import.meta.dirname));
const [src, test] = ['src', 'test'].map((name) => `${pathToFileURL(join(root, name)).href}/`);
const load = createRequire(import.meta.url);
const { compile } = load('../packaging/launcher.cjs');
const { RAINSTORM_TEST_GROUPS: file, RAINSTORM_TEST_SOURCES: sources } = process.env;
const groups = file === undefined ? {} : JSON.parse(readFileSync(file));
const turns = new URL('grouped-tests.mjs', import.meta.url).href;
const late = new URL('late-optimization.mjs', import.meta.url).href;
const rare = new URL('rare-collections.mjs', import.meta.url).href;
let isGroup = false;
/** What the script exports, once it was run. */
let loadersByPath = null;
/** Tells the modules from those of the tree. */
const MARK = '?bundled';
/** By path under `src`: what the module exports. The modules that stand for them look there. */
const exported = new Map();
const PLACE = 'rainstorm.test.exported';
globalThis[Symbol.for(PLACE)] = exported;

registerHooks({
  resolve(specifier, context, next) {
    if (specifier === 'ava' && isGroup && context.parentURL?.startsWith(test))
      return { url: turns, format: 'module', shortCircuit: true };
    if (specifier.startsWith('.') && context.parentURL?.startsWith(test)) {
      const { href } = new URL(specifier, context.parentURL);
      if (href.startsWith(src) && href.slice(src.length) in loaders())
        return { url: `${href}${MARK}`, format: 'module', shortCircuit: true };
    }
    return next(specifier, context);
  },
  load(url, context, next) {
    if (url.startsWith(test) && url.endsWith('.ts')) return testModule(url);
    if (!url.endsWith(MARK)) return next(url, context);
    const name = url.slice(src.length, -MARK.length);
    exported.set(name, loaders()[name]());
    return { format: 'module', source: standIn(name), shortCircuit: true };
  },
});

function testModule(url) {
  if (isTestFile(url) && !isGroup) prepareProcess(fileURLToPath(url));
  const stripped = readFileSync(
    `${process.env.RAINSTORM_TEST_STRIPPED}/${decodeURIComponent(url.slice(test.length))}`,
    'utf8',
  );
  const added = isTestFile(url) ? [...tuning(url, stripped), ...others(fileURLToPath(url))] : [];
  return { format: 'module', source: [stripped, ...added].join('\n'), shortCircuit: true };
}

/** For the process whose first test file is `path`. */
function prepareProcess(path) {
  countProcessStarts(path);
  // Most tests wait for the result of each change. Smoke tests and release tests keep the shipped default.
  if (!['smoke', 'release'].includes(tierOf(path))) process.env.RAINSTORM_FRESHNESS ??= '0';
  const files = [path, ...(groups[path] ?? [])];
  const folder = files.every((file) => mayUseMemory(join(root, 'test'), file)) && memoryFolder();
  if (folder) process.env.TMPDIR = folder;
}

/** The imports that set V8's flags. Tests that measure their own memory, and unit tests, keep its usual collections. */
function tuning(url, source) {
  const keepsCollections = tierOf(url) === 'unit' || source.includes('memoryUsage');
  return (keepsCollections ? [late] : [late, rare]).map(importOf);
}

function importOf(url) {
  return `import ${JSON.stringify(url)};`;
}

/** The lines that load the other files of a group, and mark the end of the tests of this one. */
function others(path) {
  const imports = (groups[path] ?? []).map((other) => importOf(pathToFileURL(other).href));
  isGroup ||= imports.length > 0;
  if (!isGroup) return [];
  return [...imports, `import { endFile } from ${JSON.stringify(turns)}; endFile();`];
}

function loaders() {
  loadersByPath ??= runSources(sources);
  return loadersByPath;
}

function runSources(path) {
  const script = compile(readFileSync(path, 'latin1'), readFileSync(`${path}.bin`));
  // Tests see what they hold, unless rare-collections.mjs lets buffers pile up.
  setFlagsFromString('--no-external-memory-accounted-in-global-limit');
  const own = { exports: {} };
  script.runInThisContext()(own.exports, load, own, path, dirname(path));
  return own.exports;
}

function standIn(name) {
  const names = Object.keys(exported.get(name)).join(', ');
  return `export const { ${names} } = globalThis[Symbol.for('${PLACE}')].get('${name}');`;
}
