/** Executables to be deployed: the packaged program, and small stand-ins that start the program of the tests. */
import { randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { projectRoot, rainstormCommand } from '../../helpers/processes.ts';

const FILLING_BYTES = 600_000;

export const PACKAGED_PROGRAM = join(projectRoot, 'bin', 'rainstorm');

/**
 * A script that stands for the program of release `version`: it starts `command`. It is
 * as long as a few pieces of a copy, and cannot be packed.
 */
export function scriptProgram(
  path: string,
  version = '0.0.1',
  command = rainstormCommand(),
): string {
  const program = command.map((word) => `'${word}'`).join(' ');
  const lines = [
    '#!/bin/sh',
    `[ "$1" = version ] && echo ${version} && exit`,
    `exec ${program} "$@"`,
    `# ${randomBytes(FILLING_BYTES).toString('base64')}`,
  ];
  writeFileSync(path, `${lines.join('\n')}\n`, { mode: 0o755 });
  return path;
}
