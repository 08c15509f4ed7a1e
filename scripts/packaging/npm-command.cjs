#!/usr/bin/env node
/**
 * The command `rainstorm` of an installation by npm: the bundle that `scripts/build.mjs` has made, on the
 * Node that is there. Old JavaScript only, so that an old Node can say that it is one.
 */
var path = require('node:path');

var NODE_MIN = [20, 12];

var version = process.versions.node.split('.').map(Number);
if (version[0] < NODE_MIN[0] || (version[0] === NODE_MIN[0] && version[1] < NODE_MIN[1])) {
  console.error(
    'rainstorm: Node ' +
      NODE_MIN.join('.') +
      ' or newer is required, but this is ' +
      process.versions.node +
      '; install it from https://nodejs.org and try again',
  );
  process.exit(2);
}

// What was compiled once is kept for the next start, where Node can.
var enableCompileCache = require('node:module').enableCompileCache;
if (enableCompileCache) enableCompileCache();
require(path.join(__dirname, '..', '..', 'dist', 'rainstorm.cjs'));
