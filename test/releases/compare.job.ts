/** The replay reports each outcome that differs from its recording. */
import test from 'ava';
import { patchedCommand } from '../crash/patched-program.ts';
import { replay } from './compare.ts';
import { readProgram } from './corpus.ts';
import { parseProgram } from './program.ts';
import { Services } from './services.ts';

test('a command must keep its recorded output and exit code', async (t) => {
  const options = { rainstorm: ['false'], services: new Services() };
  const problemsWith = (recording: string) =>
    replay(parseProgram('echo', `$ echo new\n${recording}`), options);
  t.deepEqual(await problemsWith('| new'), []);
  t.deepEqual(await problemsWith('| old'), [
    '$1 echo new\n| new\n  but the recording has:\n  | old',
  ]);
  t.is((await problemsWith('| new\nexit 2')).length, 1);
});

test('a planted change of the default output format fails the corpus', async (t) => {
  const rainstorm = await patchedCommand('writes TSV by default');
  const options = { rainstorm, services: new Services() };
  const problems = await replay(readProgram('scripts/job-file-errors'), options);
  t.deepEqual(problems, [
    '$3 cat errors.txt\n| /cart\t1\n| /pay\t2\n  but the recording has:\n  | /cart: 1\n  | /pay: 2',
  ]);
});
