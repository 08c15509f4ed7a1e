/**
 * The program: one executable for every role.
 *
 * What a short run waits for is its Python, so that one is looked for while the rest of the program is loaded.
 * The packager loads the program once, and each start goes on from there: so what is read of the machine, its
 * environment or the command line is read in functions, never while a module is loaded.
 */
import process from 'node:process';
import { startupSnapshot } from 'node:v8';
import { endSoon, leaveFirstProcess, releaseVersion, tuneGarbageCollector } from './core/index.ts';
import { findPythonAhead } from './operator/index.ts';

const loadCommands = () => import('./cli/index.ts');

function main(): void {
  leaveFirstProcess();
  // Without a listener, Node.js would open a debugger that every user of the machine can reach.
  process.on('SIGUSR1', () => undefined);
  tuneGarbageCollector();
  const words = process.argv.slice(2);
  if (words.some((word) => word === 'run' || word === 'sql' || word.endsWith('.py')))
    findPythonAhead(process.env);
  void loadCommands().then(async ({ processIo, runCommandLine }) => {
    const io = processIo((code) => process.exit(code));
    const code = await runCommandLine(words, io, releaseVersion());
    process.exitCode = code;
    endSoon(() => process.exit(code));
  });
}

if (startupSnapshot.isBuildingSnapshot()) {
  void loadCommands();
  startupSnapshot.setDeserializeMainFunction(main);
} else {
  main();
}
