/** `rainstorm op duckdb`. */
import { resolve } from 'node:path';
import { sqlLibrary } from '../../operator/index.ts';
import type { Command } from '../command.ts';
import { write } from '../io.ts';

export const opDuckdbCommand: Command = {
  usage: 'op duckdb [DIR]',
  summary: 'extract the library that runs SQL, and print its path',
  help: `A job with SQL does this by itself. The library goes to $XDG_CACHE_HOME/rainstorm, by default
~/.cache/rainstorm, or to DIR if that folder cannot be used. Run the command ahead of time to
prepare a container image. See \`rainstorm help sql-reference\`.`,
  flags: [],
  words: [0, 1],
  run: async ({ words }, io) => {
    const folder = words.at(2);
    await write(io.stdout, `${await sqlLibrary(io.env, folder && resolve(io.cwd, folder))}\n`);
    return 0;
  },
};
