/**
 * What runs first in the executable: the program, from its text and its compiled code.
 *
 * L1 The compiled code was taken from a node that had started (`warm.cjs`), so that what a start runs
 *    need not be compiled again; V8's own cache of a new text has only what is outside of functions.
 * L2 V8 refuses code that was compiled under other flags or by another version: flags come first, and
 *    refused code costs time, nothing else.
 * L3 Where the packager can run the executable's Node.js, it does this once and keeps the heap with the loaded
 *    program (a startup snapshot), from which each start goes on. That saves half of the start.
 * L4 zod indexes the schema of an object or a union when it is first used. The snapshot has those indexes, from
 *    checking `{}`.
 * L5 zod gives each schema a set with the names of its classes, and V8 rehashes every set at each start. In the
 *    snapshot, schemas share equal sets. zod changes one only while it constructs the schema.
 */
const { readFileSync } = require('node:fs');
const { getRawAsset, isSea } = require('node:sea');
const { setFlagsFromString, startupSnapshot } = require('node:v8');
const { Script } = require('node:vm');

/** The text of a CommonJS module as one function. */
function wrapped(text) {
  return `(function (exports, require, module, __filename, __dirname) {${text}\n})`;
}

/** The script of a wrapped text (L2). */
function compile(text, cachedData) {
  setFlagsFromString('--external-memory-accounted-in-global-limit');
  return new Script(text, {
    filename: 'rainstorm.cjs',
    ...(cachedData?.length > 0 && { cachedData }),
  });
}

/** Runs the program as this process. */
function start(script) {
  const own = { exports: {} };
  script.runInThisContext()(own.exports, builtIn, own, __filename, __dirname);
}

/** The modules of Node.js, without the warning that some may not work in a snapshot: the packager tries it. */
function builtIn(name) {
  return process.getBuiltinModule(name) ?? require(name);
}

/** The bytes that the packager put into the executable under `name`. */
function asset(name) {
  return Buffer.from(getRawAsset(name));
}

/** L3: the packager names the files. */
function load() {
  const { RAINSTORM_TEXT: text, RAINSTORM_COMPILED: compiled } = process.env;
  const script = compile(readFileSync(text, 'latin1'), readFileSync(compiled));
  if (script.cachedDataRejected) throw new Error(`${compiled} was compiled for another program`);
  indexSchemas();
  // Node.js would load these during every run: the first for `listen`, the second when it is read.
  builtIn('node:cluster');
  void builtIn('node:fs').ReadStream;
  start(script);
}

/** L4 */
function indexSchemas() {
  const schemas = [];
  const config = { postProcessor: (schema) => schemas.push(schema) };
  globalThis.__zod_globalConfig = config;
  startupSnapshot.addSerializeCallback(() => {
    delete config.postProcessor;
    for (const schema of schemas) check(schema._zod);
    shareTraits(schemas);
  });
}

/** Replaces equal sets of class names by one (L5). */
function shareTraits(schemas) {
  const shared = new Map();
  for (const { _zod: schema } of schemas) {
    const names = [...schema.traits].join();
    if (!shared.has(names)) shared.set(names, schema.traits);
    schema.traits = shared.get(names);
  }
}

function check(schema) {
  if (!['object', 'union'].includes(schema.def.type)) return;
  try {
    schema.run({ value: {}, issues: [] }, { async: false });
  } catch {
    // a reader of one of its fields throws when there is nothing to read
  }
}

if (startupSnapshot.isBuildingSnapshot()) load();
else if (isSea()) start(compile(asset('program').toString('latin1')));
if (typeof module === 'object') module.exports = { compile, start, wrapped };
