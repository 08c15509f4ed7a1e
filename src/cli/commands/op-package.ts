/** `rainstorm op package`: writes the Python package as a folder for pip. */
import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { dirname, isAbsolute, join, resolve } from 'node:path';
import { fault, reasonOf } from '../../core/index.ts';
import { joinShellWords } from '../../job/index.ts';
import { pythonPackage } from '../../operator/index.ts';
import type { Command, ExitCode } from '../command.ts';
import type { CommandLine } from '../command-line.ts';
import type { Io } from '../io.ts';
import { printResult } from './print.ts';

const FOLDER = 'rainstorm-package';

async function writePackage(line: CommandLine, io: Io): Promise<ExitCode> {
  const folder = line.words[2] ?? FOLDER;
  const files = [...pythonPackage()].map(([name, text]) => ({ path: join(folder, name), text }));
  try {
    const changed: typeof files = [];
    for (const file of files) {
      const there = await textAt(resolve(io.cwd, file.path));
      if (there === file.text) continue;
      if (there !== null && !line.flags.overwrite) {
        throw fault('LOCAL_FILE_EXISTS', { path: file.path });
      }
      changed.push(file);
    }
    for (const { path, text } of changed) {
      await mkdir(dirname(resolve(io.cwd, path)), { recursive: true });
      await writeFile(resolve(io.cwd, path), text);
    }
  } catch (error) {
    if ((error as NodeJS.ErrnoException).syscall === undefined) throw error;
    throw fault('DESTINATION_UNWRITABLE', { destination: folder, reason: reasonOf(error) }, error);
  }
  // pip takes a name without a slash for that of a package in its index.
  const path = isAbsolute(folder) ? folder : `./${join(folder)}`;
  const install = `python3 -m pip install ${joinShellWords([path])}`;
  const text = `wrote the package to ${folder}; install it with \`${install}\``;
  await printResult(line, io, { text, json: { folder, install } });
  return 0;
}

async function textAt(path: string): Promise<string | null> {
  return readFile(path, 'utf8').catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT') return null;
    throw error;
  });
}

export const opPackageCommand: Command = {
  usage: 'op package [DIR]',
  summary: 'export the Python package so that pip can install it',
  help: `\`rainstorm run\` provides the \`rainstorm\` package automatically. To use it with \`python3 FILE.py\`,
pytest or an editor, export it to DIR (default ${FOLDER}) and install it; no network is needed:

  rainstorm op package
  python3 -m pip install ./${FOLDER}`,
  flags: ['overwrite', 'json'],
  words: [0, 1],
  run: writePackage,
};
