/** The replay reports each outcome that is neither recorded nor listed. */
import test from 'ava';
import { patchedCommand } from '../crash/patched-program.ts';
import { replay } from './compare.ts';
import { readProgram } from './corpus.ts';
import { readDifferences } from './differences.ts';
import { Services } from './services.ts';
import { entryFor, twoMeanings } from './two-meanings.ts';

async function complaintsWith(differences: ReturnType<typeof entryFor>) {
  const options = { rainstorm: ['false'], services: new Services() };
  const problems = await replay(twoMeanings, differences, options);
  return problems.join('\n');
}

test('a program must keep the recording of each release, unless the exact outcome is listed', async (t) => {
  t.regex(await complaintsWith([]), /but first recorded:\n {2}\| old\n {2}exit 2/);
  t.is(await complaintsWith(entryFor('first', '| new', 'stderr --old')), '');
  t.regex(await complaintsWith(entryFor('first', '| newer')), /differences.txt expects/);
  t.regex(
    await complaintsWith(entryFor('first', '| new', 'stderr --other')),
    /stderr does not mention --other/,
  );
});

test('a listed difference that is no longer needed fails', async (t) => {
  t.regex(await complaintsWith(entryFor('second', '| newer')), /what second did; remove it/);
});

test('a planted change of the default output format fails the corpus', async (t) => {
  const rainstorm = await patchedCommand('writes TSV by default');
  const options = { rainstorm, services: new Services() };
  const problems = await replay(readProgram('readme/errors-job'), readDifferences(), options);
  t.deepEqual(problems, [
    '$3 cat errors.txt\n| /cart\t1\n| /pay\t2\n  but d6f554d recorded:\n  | /cart: 1\n  | /pay: 2',
  ]);
});
