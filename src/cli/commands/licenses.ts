/** `rainstorm licenses`. */
import { readFileSync } from 'node:fs';
import { embedded } from '../../core/index.ts';
import type { Command } from '../command.ts';
import { write } from '../io.ts';

/** The packager puts them into the executable under this name. */
const NOTICES = 'notices.txt';
const BESIDE = 'The packages in node_modules each have their own license.\n';

export const licensesCommand: Command = {
  usage: 'licenses',
  summary: 'print the licenses of RainStorm and its dependencies',
  flags: [],
  words: [0, 0],
  run: async (_line, io) => {
    await write(io.stdout, embedded?.[NOTICES] ?? ownLicense());
    return 0;
  },
};

function ownLicense(): string {
  const text = readFileSync(new URL('../../../LICENSE', import.meta.url), 'utf8');
  return `${text}\n${BESIDE}`;
}
